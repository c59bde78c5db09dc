package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// stability says when the spec of a service that is being created becomes its stable one.
type stability int

const (
	// stableOnceProven leaves that to the end of the release.
	stableOnceProven stability = iota
	// stableAtOnce is for a stopped stack, and for a rollback that must not be undone. The service gets no rollout.
	stableAtOnce
)

// createService creates a service. old is nil, or the row that it replaces: a service is also created again if it is
// being removed, is stopped, changes its mode, or goes back with its data.
//
// The old tasks aren't replaced in batches then. All slots get the new version at once, unless a first rollout has to
// run jobs or take snapshots before.
func (w *writer) createService(r *api.Release, old *api.Service, s *api.ServiceSpec, version string, when stability) {
	svc := &api.Service{
		Id: spec.ServiceID(r.Stack, s.Name), Stack: r.Stack, Name: s.Name, Spec: s, Version: version, Release: r.Number,
		CreatedAt: w.now, UpdatedAt: w.now,
	}
	if old != nil {
		w.inherit(old, svc)
		w.supersedeRollout(old, phrase.DeclaredAgain)
		w.resetSlots(svc)
	}
	if when == stableAtOnce {
		svc.StableSpec = s
		svc.StableVersion = version
		svc.StableRelease = r.Number
	} else if w.needsFirstRollout(r, s) {
		w.addFirstRollout(r, svc) // after resetSlots, whose versions it clears again
	}

	predecessor := old
	if old.GetRemoved() {
		predecessor = nil // the count that autoscale had chosen has gone with it
	}
	w.carryOverScale(predecessor, svc)
	// A sleeping service wakes for a new version, to show whether that works. With stableAtOnce, no rollout does that,
	// so it gets a count of 1 here. In a stopped stack, the task then starts with the stack.
	if when == stableAtOnce && version != predecessor.GetVersion() {
		// The number only appears in the reason. It isn't r.Number, because undoStep passes the stable release as r.
		w.wakeFor(w.Stack(r.Stack).GetRelease(), svc)
	}
	w.noteComposeNames(svc, s)
	w.putServiceRow(svc)
}

// inherit copies to svc what a service keeps when it is created again.
func (w *writer) inherit(old, svc *api.Service) {
	svc.CreatedAt = old.CreatedAt
	svc.Addresses, svc.Roles = old.Addresses, old.Roles
	if !old.Removed { // a service that was being removed has to prove itself again
		svc.StableSpec = old.StableSpec
		svc.StableVersion = old.StableVersion
		svc.StableRelease = old.StableRelease
		if w.set >= inheritsComposeNames {
			svc.NamedSince = old.NamedSince
		}
	}

	// A job keeps its runs, so that their numbers continue and a version that has run doesn't run again.
	svc.Run = old.Run
	svc.DeclaredRun = old.DeclaredRun
	svc.EndedRuns = old.EndedRuns
	// A rollback only tolerates the failure of the job's version that it has set; see rollBackJob.
	svc.Tolerated = old.Tolerated && old.Version == svc.Version
	w.noteSchedule(old, svc)
	if old.Spec.GetMode() != svc.Spec.Mode && svc.Run != nil {
		svc.Run = proto.CloneOf(svc.Run)
		svc.Run.Version = "" // the run is from before the change of mode, so it must not count for this version
	}
}

// resetSlots gives all slots of a service its version, and detaches them from rollouts and runs. It sets Removed on the
// slots of a surge, and clears it on all others, even if they were scaled away. The control loop then removes those
// that the count or the mode doesn't call for, without starting tasks in them.
func (w *writer) resetSlots(svc *api.Service) {
	for _, old := range w.SlotsOf(svc.Id) {
		slot := proto.CloneOf(old)
		slot.Version = svc.Version
		slot.Removed = old.Group != "" // Group names the slot's surge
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
	hasSnapshots := len(s.Update.GetSnapshot()) > 0 && w.HasVolumes(r.Stack)
	hasJobs := len(s.Update.GetBefore()) > 0 || len(s.Update.GetAfter()) > 0
	return hasSnapshots || hasJobs
}

// addFirstRollout creates the rollout that starts a new service.
func (w *writer) addFirstRollout(r *api.Release, svc *api.Service) {
	rollout := w.newRollout(r, svc.Spec, svc.Version)
	svc.RolloutId = rollout.Id
	w.put(rolloutTable, rollout)
	for _, slot := range w.SlotsOf(svc.Id) {
		slot = proto.CloneOf(slot)
		slot.Version = "" // no task starts before the jobs are done
		w.put(slotTable, slot)
	}
}
