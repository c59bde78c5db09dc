package state

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// How a release begins. Package engine/control/release then decides on its progress, and step.go applies that.
//  1. putRelease checks it, gives it the stack's next number, and stores its networks, bundle and secrets.
//  2. supersedeReleases ends the stack's open releases, or queues the new release behind one of them.
//  3. beginRelease records a step for each service that changes, orders the steps, and begins the first ones.
//
// For example, a release changes the images of db and of web, which depends on db, and drops cache. The step of db
// begins in this entry, the step of web once db is done, and cache is removed last.

// renewsStacks is the command set since which a stack that is deployed during its removal gets a new time of creation,
// and so none of the archived logs.
const renewsStacks = 12

// CreatesStopped is the command set since which a release can create a stack without starting it.
const CreatesStopped = 12

// NumberedSince returns the time since which numbers of releases refer to this stack. That is before its creation if it
// was deployed during its removal, because it then keeps its releases.
func (v View) NumberedSince(st *api.Stack) time.Time {
	if all := v.Releases(st.Name); len(all) > 0 && all[0].CreatedAt.AsTime().Before(st.CreatedAt.AsTime()) {
		return all[0].CreatedAt.AsTime()
	}
	return st.CreatedAt.AsTime()
}

// putRelease commits a release and starts it, unless the policy of the one under way is to queue
// newer ones.
//
// A refusal discards everything that the entry has written, so checks may follow writes. The secrets are checked once
// the release's own values are stored.
func (w *writer) putRelease(p *api.PutRelease) error {
	if p.GetVolumes() != nil { // a release that takes data back switches the volumes in the same entry
		if err := w.changeVolumes(p.Volumes); err != nil {
			return err
		}
	}
	r := p.GetRelease()
	if err := w.checkRelease(p); err != nil {
		return err
	}

	st := w.Stack(r.Stack)
	isNewStack := st == nil
	if st.GetRemoved() {
		// The stack is deployed again before its removal has ended. It loses the same volumes as it would have then.
		w.trashPreviewVolumes(st)
		w.trashDisposableVolumes(r.Stack)
	}
	st = w.stackWithRelease(st, p)
	w.cancelBackupExpiry(st)
	w.putVolumeNames(r.Stack, p.VolumeNames)

	r = w.newRelease(r, st.Release)
	w.release = r.Number // for the result of Apply
	if err := w.putNetworks(r); err != nil {
		return err
	}
	if b := p.Bundle; b.GetHash() != "" && w.Bundle(b.Hash) == nil {
		w.put(bundleTable, b)
	}
	if err := w.putReleaseSecrets(r, p.Secrets); err != nil {
		return err
	}
	if isNewStack {
		// It may reuse the generated secrets that an earlier stack of this name has left. They are deleted with its
		// last volume or backup, perhaps since the plan. A stack that is still being removed can't lose them that way.
		if err := w.checkGeneratedSecrets(r); err != nil {
			return err
		}
	}

	if mustWait := w.supersedeReleases(st, r); mustWait {
		// p.Versions and p.KeepStopped aren't stored. beginQueuedRelease computes the versions again, and only runs
		// while the stack isn't stopped.
		r.Phase = api.PhaseQueued
		w.put(stackTable, st)
		w.put(releaseTable, r)
		return nil
	}
	w.beginRelease(st, r, p.Versions, p.KeepStopped)
	if w.set >= prunesUnusedSecrets {
		w.pruneUnusedSecrets(r.Stack) // after beginRelease has deleted old releases and versions
	}
	return nil
}

// checkRelease refuses a release that is incomplete, or doesn't fit the stack as it is now.
func (w *writer) checkRelease(p *api.PutRelease) error {
	r := p.GetRelease()
	if r.GetStack() == "" || r.GetSpec().GetName() != r.GetStack() {
		return refuse(Invalid, "a release needs a stack and its spec")
	}
	if newest := w.Stack(r.Stack).GetRelease(); newest != p.BaseRelease {
		return refuse(Stale, "stack %q is at release %d now, not %d: plan again", r.Stack, newest, p.BaseRelease)
	}
	for _, s := range r.Spec.Services {
		if p.Versions[s.Name] == "" {
			return refuse(Invalid, "service %q comes without a version", s.Name)
		}
		if err := w.checkImages(r.Stack, s); err != nil {
			return err
		}
	}
	return w.CheckTTL(r.Spec)
}

// stackWithRelease returns a copy of a stack's row with the number and the ttl of a new release. old is nil for a new
// stack.
func (w *writer) stackWithRelease(old *api.Stack, p *api.PutRelease) *api.Stack {
	st := proto.CloneOf(old)
	if old == nil {
		st = &api.Stack{Name: p.Release.Stack, CreatedAt: w.now, Stopped: p.KeepStopped && w.set >= CreatesStopped}
	}
	if st.Removed && w.set >= renewsStacks {
		st.CreatedAt = w.now
	}
	st.Release++
	w.renewTTL(st, p.Release.Spec)
	return st
}

// newRelease returns the row for a proposed release, without any progress that the proposal may claim.
func (w *writer) newRelease(proposed *api.Release, number uint64) *api.Release {
	r := shallowRelease(proposed)
	r.Number = number
	r.CreatedAt = w.now
	r.Phase = api.PhaseForward
	r.Outcome, r.EndedAt = "", nil
	r.Reason, r.ReasonPhrase = "", nil
	r.Steps = nil
	return r
}

// putReleaseSecrets stores the values that come with a release, and checks that the stack's own values still exist.
func (w *writer) putReleaseSecrets(r *api.Release, values []*api.SecretValue) error {
	w.setOwnSecretDeadlines(r.Stack, nil) // they only expire while the stack is gone
	for _, value := range values {
		if value.GetReplaces() != "" { // a rotation, which undoSecretRotations undoes if the release is rolled back
			value = proto.CloneOf(value)
			value.ReleasedIn, value.Release = r.Stack, r.Number
		}
		if err := w.putSecret(value); err != nil {
			return err
		}
	}
	return w.checkOwnSecrets(r)
}

// supersedeReleases ends the open releases of a stack in favor of r. The exception is a release in progress whose
// policy is to queue newer ones: r then has to wait for it. A queued release is always superseded, so at most one
// waits.
func (w *writer) supersedeReleases(st *api.Stack, r *api.Release) (mustWait bool) {
	isRollback := TakesDataBack(r) || r.Pace != "" // a rollback overtakes everything
	// A release makes no progress in a stack that is stopped or being removed, so it isn't worth waiting for.
	mayWait := !st.Stopped && !st.Removed && !isRollback
	for _, other := range w.Releases(r.Stack) {
		if other.Outcome != "" {
			continue
		}
		if mayWait && other.Phase != api.PhaseQueued && w.hasQueueingRollout(r.Stack) {
			mustWait = true
		} else {
			w.endRelease(other, api.OutcomeSuperseded, phrase.NewerRelease)
		}
	}
	return mustWait
}

// hasQueueingRollout reports whether a stack has a rollout in progress whose policy is to queue newer releases.
func (w *writer) hasQueueingRollout(stack string) bool {
	return slices.ContainsFunc(w.ServicesOf(stack), func(s *api.Service) bool {
		rollout := w.Rollout(s.RolloutId)
		return rollout != nil && rollout.Outcome == "" && rollout.Policy.GetSupersede() == api.SupersedeQueue
	})
}

// beginRelease starts a release: it records a step for each service that changes, and applies those that don't depend
// on others. versions maps the names of services to their versions. A stopped stack starts, unless keepStopped is set.
// st and r are copies, which it changes and stores.
func (w *writer) beginRelease(st *api.Stack, r *api.Release, versions map[string]string, keepStopped bool) {
	// The services of a stopped stack have no tasks to replace, even if this release starts it.
	wasStopped := st.Stopped
	if !keepStopped || st.Removed {
		st.Stopped = false
	}
	st.Removed = false
	if TakesDataBack(r) {
		st.StableRelease = r.Number // the code of no other release fits the data
	}
	w.put(stackTable, st)
	w.declareWebhooks(r.Stack, r.Spec)

	w.declareServices(r, versions, wasStopped)
	w.addRemovalSteps(r, wasStopped)
	if TakesDataBack(r) {
		w.stopOutgoing(r) // after the services have got their new versions, by which it recognizes the tasks to stop
	}

	// The steps are complete. Each waits for those of its dependencies. A stop-first rollout also waits for start-first
	// ones with the same new image, so that a broken image takes no service down.
	orderSteps(r)
	w.proveImagesFirst(r)
	w.beginFirstSteps(r)
	w.put(releaseTable, r)
	hasWork := slices.ContainsFunc(r.Steps, func(s *api.ReleaseStep) bool { return s.State != api.StepDone })
	if !hasWork {
		w.endRelease(r, api.OutcomeSucceeded, nil)
	}

	// The rest reads the rows as they are now: which routes take over from other stacks, and what is no longer needed.
	w.noteHandOvers(r.Stack)
	w.pruneNetworks(r)
	w.pruneReleases(r.Stack)
}

// declareServices updates the services that a release declares, and adds a step for each one that needs it.
func (w *writer) declareServices(r *api.Release, versions map[string]string, stopped bool) {
	for _, s := range r.Spec.Services {
		action := w.putService(declaredService{release: r, spec: s, version: versions[s.Name]}, stopped)
		if s.Mode == api.ModeJob && isRollbackOf(r, s.Name) { // an operator's rollback may skip the job
			action = w.rollBackJob(r, s.Name, action)
		}
		if action != noStep {
			r.Steps = append(r.Steps, &api.ReleaseStep{Service: s.Name, Action: action})
		}
	}
}

// addRemovalSteps adds a step for each service that a release no longer declares.
func (w *writer) addRemovalSteps(r *api.Release, stopped bool) {
	declared := map[string]bool{}
	for _, s := range r.Spec.Services {
		declared[s.Name] = true
	}
	for _, old := range w.ServicesOf(r.Stack) {
		if declared[old.Name] || old.Removed {
			continue
		}
		step := &api.ReleaseStep{Service: old.Name, Action: api.ActionRemove}
		// Services are usually removed last. There is no need to wait if nothing runs, and no way to wait if the
		// service's data is being replaced, or another service needs what it holds.
		if stopped || TakesDataBack(r) || w.isInTheWay(old.Spec, r.Spec) {
			step.State = api.StepDone
			w.removeService(old)
		}
		r.Steps = append(r.Steps, step)
	}
}

// beginFirstSteps begins the steps of a new release that needn't wait for others.
func (w *writer) beginFirstSteps(r *api.Release) {
	for _, step := range r.Steps {
		if step.Action == api.ActionChange { // putService has already made the change
			step.State = api.StepDone
		}
	}
	for _, step := range Startable(r) { // these are r's own steps, which no stored row shares yet
		step.State = api.StepBegun
		w.wakeForStep(r, step)
		if step.Action == api.ActionRemove { // only if the release has nothing else to wait for
			step.State = api.StepDone
			w.removeService(w.Service(spec.ServiceID(r.Stack, step.Service)))
		}
	}
}

// removeService marks a service as removed. The control loop then stops its tasks, and finally deletes its row.
func (w *writer) removeService(old *api.Service) {
	w.supersedeRollout(old, phrase.ServiceRemoved)
	svc := shallowService(old)
	svc.Removed, svc.UpdatedAt = true, w.now
	w.put(serviceTable, svc)
}
