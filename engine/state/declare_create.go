package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// A service is created when it is new. It is also created again, in the place of its row old, if its tasks can't be
// replaced in batches: it is being removed, is stopped, changes its mode, or goes back with its data.

// createService creates a service whose release has yet to prove it. old may be nil.
func (w *writer) createService(d declaredService, old *api.Service) {
	svc := w.newService(d.release.Stack, d.releasedSpec())
	if old != nil {
		w.inherit(old, svc)
		w.supersedeRollout(old, phrase.DeclaredAgain)
	}
	if w.needsFirstRollout(d.release, d.spec) {
		svc.RolloutId = w.addRollout(d, releasedSpec{}) // there is nothing to return to
		w.resetSlots(svc.Id, noVersion)                 // no task starts before the jobs and snapshots are done
	} else {
		w.resetSlots(svc.Id, svc.Version)
	}
	w.carryOverScale(unlessRemoved(old), svc)
	w.noteComposeNames(svc, svc.Spec)
	w.putServiceRow(svc)
}

// createStableService creates a service without a rollout, and makes its spec stable at once. old may be nil.
func (w *writer) createStableService(stack string, to releasedSpec, old *api.Service) {
	svc := w.newService(stack, to)
	if old != nil {
		w.inherit(old, svc)
		w.supersedeRollout(old, phrase.DeclaredAgain)
	}
	w.resetSlots(svc.Id, svc.Version)
	makeSpecStable(svc)
	w.carryOverScale(unlessRemoved(old), svc)
	if svc.Version != unlessRemoved(old).GetVersion() {
		// Only a task can show whether the version works. In a stopped stack, the task starts with the stack.
		cause := w.Stack(stack).GetRelease() // in a rollback, to.release is the earlier one
		w.wakeFor(cause, svc)
	}
	w.noteComposeNames(svc, svc.Spec)
	w.putServiceRow(svc)
}

func (w *writer) newService(stack string, to releasedSpec) *api.Service {
	return &api.Service{
		Id: spec.ServiceID(stack, to.spec.Name), Stack: stack, Name: to.spec.Name,
		Spec: to.spec, Version: to.version, Release: to.release, CreatedAt: w.now, UpdatedAt: w.now,
	}
}

func unlessRemoved(svc *api.Service) *api.Service {
	if svc.GetRemoved() {
		return nil
	}
	return svc
}

// inherit copies to svc what a service keeps when it is created again.
func (w *writer) inherit(old, svc *api.Service) {
	svc.CreatedAt = old.CreatedAt
	svc.Addresses, svc.Roles = old.Addresses, old.Roles

	// A job keeps its runs, so that their numbers continue and a version that has run doesn't run again.
	svc.Run = old.Run
	svc.DeclaredRun = old.DeclaredRun
	svc.EndedRuns = old.EndedRuns
	if old.Spec.GetMode() != svc.Spec.Mode && svc.Run != nil {
		svc.Run = proto.CloneOf(svc.Run)
		svc.Run.Version = noVersion // a job that was a service in between has to run again
	}
	w.carryOverJobMarks(old, svc)

	if old.Removed {
		return // it has to prove itself again, and has given up its names
	}
	svc.StableSpec = old.StableSpec
	svc.StableVersion = old.StableVersion
	svc.StableRelease = old.StableRelease
	if w.set >= inheritsComposeNames {
		svc.NamedSince = old.NamedSince
	}
}

// resetSlots gives all slots of a service a version, and detaches them from rollouts and runs. Surges are dropped, and
// all other slots become regular. The control loop then removes the surplus ones, without starting tasks in them.
func (w *writer) resetSlots(service, version string) {
	for _, old := range w.SlotsOf(service) {
		slot := proto.CloneOf(old)
		slot.Version = version
		slot.Removed = belongsToSurge(old)
		slot.Group = ""
		slot.Order = ""
		slot.RolloutId = ""
		slot.Run = 0
		w.put(slotTable, slot)
	}
}

// needsFirstRollout reports whether a new service has jobs to run or volumes to snapshot, which only a rollout does.
func (w *writer) needsFirstRollout(r *api.Release, s *api.ServiceSpec) bool {
	if s.Mode == api.ModeJob || skipsStrategy(PaceOf(r, s.Name)) {
		// Jobs have no rollouts. A service that an operator's rollback brings back skips its update policy.
		return false
	}
	// A new service may find data, for example if its stack was removed and is deployed again.
	hasSnapshots := len(spec.Snapshots(r, s)) > 0 && w.HasVolumes(r.Stack)
	return hasSnapshots || hasRolloutJobs(s)
}

func hasRolloutJobs(s *api.ServiceSpec) bool {
	return len(s.Update.GetBefore()) > 0 || len(s.Update.GetAfter()) > 0
}
