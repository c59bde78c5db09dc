package verdict

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Release is like Stack, for clients that wait for one release. 0 is the newest. If a scale has taken over the changes
// of that release, the status is about the scale's release instead.
//
// While the release is open, the change is its own. Afterward, only the outcome says how it has ended, and the change
// is the stack's as in all other views.
func (j *Judge) Release(stack string, number uint64) *api.StackStatus {
	s := j.Stack(stack)
	if s == nil {
		return nil
	}
	status.NarrowToRelease(j.view, s, carrierOf(j.view, stack, number), j.now)
	r := j.view.Release(stack, s.Release)
	if s.Outcome == "" { // the stack's change may be about a release that is queued behind this one
		s.Change = stackChange(s, r)
	}

	hadConverged := s.Converged
	status.AwaitPorts(j.view, s, j.now)
	if hadConverged && !s.Converged && s.Change.State == api.ChangeNone {
		cause := because(api.CauseRelease, "waiting for the nodes to open the new ports")
		s.Change = newChange(api.ChangeProgressing, fact{cause, r.GetCreatedAt()})
	}
	return s
}

// carrierOf returns the number of the release whose outcome decides about the changes of a release. That is its own
// number, unless it was superseded by scales that carry those changes on.
func carrierOf(v state.View, stack string, number uint64) uint64 {
	awaited := v.Release(stack, number)
	if isScale(awaited) {
		return number // it only changes counts, which the next scale may overrule
	}
	for carrier := number; ; carrier++ {
		r := v.Release(stack, carrier)
		next := v.Release(stack, carrier+1)
		isInconclusive := hasSucceededEarly(r, awaited)
		isOpen := isInconclusive || r.GetOutcome() == api.OutcomeSuperseded
		if isOpen && isCarriedOn(r, next) {
			continue
		}
		// The status of the newest release also waits for all services, but that of an older one only has its outcome.
		if isInconclusive && next != nil {
			return number
		}
		return carrier
	}
}

// hasSucceededEarly reports whether a scale has succeeded without a step that the awaited release had yet to finish.
// For example, it has none for a migration that was already running. Both releases may be nil.
func hasSucceededEarly(scale, awaited *api.Release) bool {
	isLeftOut := func(step *api.ReleaseStep) bool {
		return step.State != api.StepDone && state.Step(scale, step.Service) == nil
	}
	return scale.GetOutcome() == api.OutcomeSucceeded && slices.ContainsFunc(awaited.GetSteps(), isLeftOut)
}

func isScale(r *api.Release) bool { return phrase.CauseOf(r).GetCode() == phrase.Scale(nil).Code }

// isCarriedOn reports whether the success of the next release would also be a success of r. next may be nil.
func isCarriedOn(r, next *api.Release) bool {
	if !isScale(next) {
		return false
	}
	// A scale doesn't try again what has failed, so it can succeed where r couldn't any more.
	hasFailed := func(step *api.ReleaseStep) bool { return step.State == api.StepFailed }
	if r.Phase == api.PhaseRollback || slices.ContainsFunc(r.Steps, hasFailed) {
		return false
	}
	if state.TakesDataBack(r) {
		return false // a scale doesn't wait until the tasks with the replaced data have stopped
	}
	// A scale copies what each service is heading for. If its rollout has just turned around, that is the old version.
	for _, svc := range r.Spec.Services {
		if !isSameExceptForCount(svc, spec.Find(next.Spec.Services, svc.Name)) {
			return false
		}
	}
	return true
}

func isSameExceptForCount(declared, scaled *api.ServiceSpec) bool {
	if scaled == nil {
		return false
	}
	scaled = proto.CloneOf(scaled)
	scaled.Replicas = declared.Replicas
	return len(spec.Diff(declared, scaled)) == 0
}

// QueuedBehind returns the number of the release that has to end before the one in a status can begin, or 0.
func QueuedBehind(s *api.StackStatus) uint64 {
	if s.GetPhase() != api.PhaseQueued || s.Outcome != "" {
		return 0
	}
	var begun uint64 // the newest release that has reached a service
	for _, svc := range s.Services {
		begun = max(begun, svc.Release, svc.Rollout.GetRelease())
	}
	if begun >= s.Release {
		return 0 // engines up to 0.2.0 report the phase of the newest release, also for the one ahead of it
	}
	return begun
}
