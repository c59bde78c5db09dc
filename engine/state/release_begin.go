package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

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

// holdsQueuedReleases is the command set since which no queued release begins in a stopped or removed stack.
const holdsQueuedReleases = 14

func (w *writer) mayBeginQueuedRelease(st *api.Stack) bool {
	// An operator may have stopped or removed the stack since the control loop looked. The release would undo that.
	if w.set >= holdsQueuedReleases && (st.Stopped || st.Removed) {
		return false
	}
	return w.Underway(st.Name) == nil
}

// beginQueuedRelease begins a release whose predecessor has ended. The versions that came with its command weren't
// stored, so they are computed again.
func (w *writer) beginQueuedRelease(st *api.Stack, queued *api.Release) {
	r := shallowRelease(queued)
	r.Phase = api.PhaseForward
	versions := map[string]string{}
	for _, s := range r.Spec.Services {
		versions[s.Name] = spec.Version(s.Task)
	}
	w.beginRelease(proto.CloneOf(st), r, beginOptions{versions: versions})
}

// beginOptions is what comes with the command of a release, and isn't stored in its row.
type beginOptions struct {
	versions    map[string]string // by the name of the service
	keepStopped bool              // otherwise a stopped stack starts
}

// beginRelease records a step for each service that a release changes, and begins the steps that wait for no others. st
// and r are copies, which it changes and stores.
//
// For example, a release changes the images of db and of web, which depends on db, and drops cache. The step of db
// begins in this entry, the step of web once db is done, and cache is removed last.
func (w *writer) beginRelease(st *api.Stack, r *api.Release, options beginOptions) {
	// The services of a stopped stack have no tasks to replace, even if this release starts it.
	wasStopped := st.Stopped
	if !options.keepStopped || st.Removed {
		st.Stopped = false
	}
	st.Removed = false
	r.StartsStack = w.startsStack(r, st, wasStopped)
	if TakesDataBack(r) {
		st.StableRelease = r.Number // the code of no other release fits the data
	}
	w.put(stackTable, st)
	w.declareWebhooks(r.Stack, r.Spec)

	w.declareServices(r, options.versions, wasStopped)
	w.addRemovalSteps(r, wasStopped)
	if TakesDataBack(r) {
		w.stopOutgoing(r) // after the services have got their new versions, by which it recognizes the tasks to stop
	}

	w.orderSteps(r)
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
func (w *writer) declareServices(r *api.Release, versions map[string]string, stackWasStopped bool) {
	for _, s := range r.Spec.Services {
		action := w.putService(declaredService{release: r, spec: s, version: versions[s.Name]}, stackWasStopped)
		if s.Mode == api.ModeJob && isRollbackOf(r, s.Name) { // an operator's rollback may skip the job
			action = w.rollBackJob(r, s.Name, action)
		}
		if action != noStep {
			r.Steps = append(r.Steps, &api.ReleaseStep{Service: s.Name, Action: action})
		}
	}
}

// beginFirstSteps begins the steps of a new release that needn't wait for others. It changes them in place, as no
// stored row shares them yet. The control loop begins the later ones, through changeStep.
func (w *writer) beginFirstSteps(r *api.Release) {
	// putService has already made the changes that need no new tasks. Their steps end first, so that Startable neither
	// counts them against max_parallel nor makes removals wait for them.
	for _, step := range r.Steps {
		if step.Action == api.ActionChange {
			step.State = api.StepDone
		}
	}
	for _, step := range Startable(r) {
		if step.Action == api.ActionRemove {
			step.State = api.StepDone // a release doesn't wait for the tasks of a removed service to stop
			w.removeService(w.Service(spec.ServiceID(r.Stack, step.Service)))
		} else {
			step.State = api.StepBegun
			w.wakeForStep(r, step)
		}
	}
}
