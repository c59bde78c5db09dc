// Package release carries a release out as one unit: its services in the order of their
// dependencies, as many in parallel as these and max_parallel allow. When one fails, no further
// step starts, and the services that were changed are restored in reverse order, so that a release
// is all or nothing.
//
// It decides from the state alone, may be called at any time, and returns nothing at the fixpoint.
// It is pure.
package release

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
)

// Plan returns the next change of the stack's release under way, or nil if there is nothing to do.
// changed names the services that may have changed since the last call. wake is when to call again,
// by the name of a service that is being monitored.
func Plan(
	v state.View, stack string, changed []string, now time.Time,
) (change *api.ReleaseChange, wake map[string]time.Time) {
	st := v.Stack(stack)
	if st == nil || st.Stopped || st.Removed {
		return nil, nil
	}
	r := v.Underway(stack)
	if r == nil {
		return dequeue(v, stack), nil
	}
	p := plan{
		view: v, now: now, stack: st, r: r, wake: map[string]time.Time{},
		out: &api.ReleaseChange{Stack: stack, Number: r.Number},
	}
	if r.Phase == api.PhaseRollback {
		p.back()
	} else {
		p.forward(changed)
	}
	if p.out.Outcome != "" && p.out.Outcome != api.OutcomeSucceeded {
		p.out.ReasonPhrase = volumesnapshot.Explain(v, r, p.out.ReasonPhrase)
	}
	if len(p.out.Steps) == 0 && p.out.Outcome == "" && p.out.Phase == "" {
		return nil, p.wake
	}
	return p.out, p.wake
}

// dequeue starts the release that was queued behind the one before.
func dequeue(v state.View, stack string) *api.ReleaseChange {
	for _, r := range v.Releases(stack) {
		if r.Outcome == "" && r.Phase == api.PhaseQueued {
			return &api.ReleaseChange{Stack: stack, Number: r.Number, Phase: api.PhaseForward}
		}
	}
	return nil
}

type plan struct {
	view  state.View
	now   time.Time
	stack *api.Stack
	r     *api.Release
	out   *api.ReleaseChange
	wake  map[string]time.Time // by service
}

// forward records which steps have ended, starts those that may start now, and ends the release, or
// rolls it back.
func (p *plan) forward(changed []string) {
	next := &api.Release{Phase: api.PhaseForward, Spec: p.r.Spec, Pace: p.r.Pace, Origins: p.r.Origins}
	onFailure := state.OnFailure(p.r)
	due := make(map[string]bool, len(changed))
	for _, name := range changed {
		due[name] = true
	}
	for _, s := range p.r.Steps {
		if s.State == api.StepBegun && (failing(s) || due[s.Service]) {
			if state, why := p.judge(s); state != s.State || !phrase.Same(why, phrase.ReasonOf(s)) {
				s = p.put(s, state, why)
				s.Tolerated = state == api.StepFailed && p.tolerated(s)
			}
		}
		next.Steps = append(next.Steps, s)
	}
	p.giveUp(next)
	if onFailure == api.OnFailureContinue {
		p.skip(next)
	}
	for _, s := range state.Startable(next) {
		i := state.StepIndex(next, s.Service)
		next.Steps[i] = p.put(s, api.StepBegun, nil)
	}
	under, waiting := 0, 0
	var failed, tolerated *api.ReleaseStep
	var notes *api.Phrase
	for _, s := range next.Steps {
		switch s.State {
		case api.StepBegun:
			if under == 0 && !blocked(next, s) { // one is enough to go on
				under++
			}
		case "":
			waiting++
		case api.StepFailed:
			if s.Tolerated {
				tolerated = s
			} else if failed == nil {
				failed = s
			}
		default: // it is done
			if note := phrase.ReasonOf(s); note != nil {
				notes = phrase.And(notes, note)
			}
		}
	}
	switch {
	case failed == nil && under+waiting > 0:
	case failed == nil && tolerated == nil:
		p.out.Outcome, p.out.ReasonPhrase = api.OutcomeSucceeded, notes
	case failed == nil:
		p.out.Outcome, p.out.ReasonPhrase = api.OutcomeFailed, p.failure(tolerated)
	case !p.isUndoneOnFailure():
		if under > 0 || onFailure == api.OnFailureContinue && waiting > 0 && !onlyRemovals(next) {
			return
		}
		p.out.Outcome, p.out.ReasonPhrase = api.OutcomeFailed, p.failure(failed)
		if onFailure == api.OnFailurePause && waiting > 0 {
			p.out.Outcome = api.OutcomePaused
		}
	default:
		p.out.Phase, p.out.ReasonPhrase = api.PhaseRollback, p.failure(failed)
	}
}

// failure returns why a step fails its release.
func (p *plan) failure(s *api.ReleaseStep) *api.Phrase {
	if p.rollsBack(s.Service) && !p.takesDataBack() {
		return phrase.CannotGoBack(s.Service, phrase.ReasonOf(s))
	}
	return phrase.StepFailed(s.Service, phrase.ReasonOf(s))
}

// rollsBack reports whether the release is an operator's rollback of a service.
func (p *plan) rollsBack(service string) bool { return state.PaceOf(p.r, service) != "" }

// rollout returns the rollout of a step, or nil if it has none.
func (p *plan) rollout(s *api.ReleaseStep) *api.Rollout {
	ro := p.view.Rollout(p.view.Service(spec.ServiceID(p.r.Stack, s.Service)).GetRolloutId())
	if ro.GetRelease() != p.r.Number {
		return nil
	}
	return ro
}

// failing reports whether a service of a stack's first release fails, but may recover: others,
// which it may need without declaring it, are still starting.
func failing(s *api.ReleaseStep) bool { return s.State == api.StepBegun && phrase.ReasonOf(s) != nil }

// giveUp fails the steps that are failing once no other step makes progress. One that waits for its turn makes none:
// it may wait for a step that is failing.
func (p *plan) giveUp(next *api.Release) {
	if !slices.ContainsFunc(next.Steps, failing) || len(state.Startable(next)) > 0 {
		return
	}
	for _, s := range next.Steps {
		if s.State == api.StepBegun && !failing(s) && !blocked(next, s) {
			return
		}
	}
	changed := len(p.out.Steps) > 0 // that may be what the others needed: judge them once more
	for i, s := range next.Steps {
		if failing(s) && changed {
			p.wake[s.Service] = p.now
		} else if failing(s) {
			next.Steps[i] = p.put(s, api.StepFailed, phrase.ReasonOf(s))
		}
	}
}

// blocked reports whether a service that is being created can't become ready, as one that it
// depends on fails.
func blocked(r *api.Release, s *api.ReleaseStep) bool {
	if s.Action != api.ActionCreate {
		return false
	}
	return slices.ContainsFunc(spec.Find(r.Spec.Services, s.Service).GetDependsOn(), func(d *api.Dependency) bool {
		return isStalled(r, d.Service)
	})
}

// isStalled reports whether the step of a service fails, or waits for one that does.
func isStalled(r *api.Release, service string) bool {
	switch s := state.Step(r, service); {
	case s == nil:
		return false
	case s.State == "":
		return slices.ContainsFunc(s.After, func(on string) bool {
			return !state.Step(r, on).GetTolerated() && isStalled(r, on)
		})
	case state.PaceOf(r, service) != "" && s.Action == api.ActionRollout: // if it fails, the version that ran serves
		return false
	default:
		return s.State == api.StepFailed || failing(s) || s.State == api.StepBegun && blocked(r, s)
	}
}

func onlyRemovals(r *api.Release) bool {
	return !slices.ContainsFunc(r.Steps, func(s *api.ReleaseStep) bool {
		return s.State == "" && s.Action != api.ActionRemove
	})
}

// skip fails the steps whose predecessors failed.
func (p *plan) skip(next *api.Release) {
	for again := true; again; {
		again = false
		for i, s := range next.Steps {
			on := slices.IndexFunc(s.After, func(on string) bool {
				before := state.Step(next, on)
				return before.GetState() == api.StepFailed && !before.Tolerated && !p.rollsBack(on)
			})
			if s.State == "" && on >= 0 {
				next.Steps[i] = p.put(s, api.StepFailed, phrase.DependencyFailed(s.After[on]))
				next.Steps[i].Skipped = true
				again = true
			}
		}
	}
}

// put sets the state of a step.
func (p *plan) put(s *api.ReleaseStep, state string, why *api.Phrase) *api.ReleaseStep {
	s = proto.CloneOf(s)
	s.State, s.Reason, s.ReasonPhrase = state, "", why
	p.out.Steps = append(p.out.Steps, s)
	return s
}

// tolerated reports whether a step's rollout has failed under the policy to continue nevertheless.
func (p *plan) tolerated(s *api.ReleaseStep) bool {
	journal := p.rollout(s).GetJournal()
	n := len(journal)
	return n > 0 && journal[n-1].Kind == api.OpFail && journal[n-1].Policy == api.OnFailureContinue
}

// judgeSucceeded is judge for a rollout that has succeeded.
func (p *plan) judgeSucceeded(ro *api.Rollout) (string, *api.Phrase) {
	if ro.Kept {
		why := phrase.ReasonOf(ro)
		if p.isUndoneOnFailure() { // it then names the kept services itself
			_, why = phrase.SplitKept(why)
		}
		return api.StepFailed, why
	}
	var notes *api.Phrase
	for _, op := range ro.Journal {
		if op.Engine && op.Kind == api.OpRun && !op.Ok {
			notes = phrase.And(notes, phrase.ToleratedInRollback(phrase.ReasonOf(op)))
		}
	}
	return api.StepDone, notes
}

// isUndoneOnFailure reports whether the release is rolled back if one of its steps fails.
func (p *plan) isUndoneOnFailure() bool {
	policy := state.OnFailure(p.r)
	return policy != api.OnFailureContinue && policy != api.OnFailurePause && p.stack.StableRelease > 0 &&
		!p.takesDataBack()
}

// judge returns the new state of a step in progress, and why it fails.
func (p *plan) judge(s *api.ReleaseStep) (state string, why *api.Phrase) {
	svc := p.view.Service(spec.ServiceID(p.r.Stack, s.Service))
	if s.Action == api.ActionRemove {
		return api.StepDone, nil
	}
	if svc == nil || svc.Removed {
		return api.StepFailed, phrase.StepRemoved
	}
	if ro := p.view.Rollout(svc.RolloutId); ro != nil && ro.Release == p.r.Number {
		switch ro.Outcome {
		case api.OutcomeSucceeded:
			return p.judgeSucceeded(ro)
		case api.OutcomeRolledBack, api.OutcomeFailed:
			return api.StepFailed, phrase.ReasonOf(ro)
		default:
			if n := len(ro.Journal); p.rollsBack(s.Service) && ro.Outcome != "" && n > 0 &&
				ro.Journal[n-1].Kind == api.OpFail { // it has paused itself, and must not hold up the others
				return api.StepFailed, phrase.ReasonOf(ro)
			}
			return api.StepBegun, nil
		}
	}
	if s.Action == api.ActionRollout {
		return api.StepDone, nil // changed back before the rollout started
	}
	if _, why := volumesnapshot.HoldsJob(p.view, svc); why != nil {
		return api.StepFailed, why
	}
	if p.takesDataBack() && slices.ContainsFunc(p.view.TasksOf(svc.Id), p.view.IsOutgoing) {
		return api.StepBegun, nil // they count as ready until they have stopped
	}
	is := status.Progress(p.view, svc, p.now)
	hasJobFailed := svc.Spec.Mode == api.ModeJob && (is.Failed || svc.Tolerated && is.State == api.ServiceFailed)
	switch {
	case hasJobFailed && p.rollsBack(s.Service):
		return api.StepDone, phrase.ToleratedInRollback(phrase.NamedJobFailed(s.Service, phrase.Quote(is.Reason)))
	case hasJobFailed && svc.Tolerated: // a playbook has run it again
		return api.StepFailed, phrase.Quote(is.Reason)
	case is.MonitoredUntil != nil:
		p.wake[s.Service] = is.MonitoredUntil.AsTime()
	case is.Converged:
		return api.StepDone, nil
	case is.Failed && p.stack.StableRelease == 0:
		return api.StepBegun, phrase.Quote(is.Reason)
	case is.Failed:
		return api.StepFailed, phrase.Quote(is.Reason)
	}
	return api.StepBegun, nil
}

func (p *plan) takesDataBack() bool { return state.TakesDataBack(p.r) }
