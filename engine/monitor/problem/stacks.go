package problem

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/verdict"
	"orch/internal/shellwords"
)

// examineStack adds the problems of a stack's newest release, and what is wrong with its services now.
func (ev *Evidence) examineStack(s *api.StackStatus, add func(Finding)) {
	if ev.awaitsReboot(s) { // this covers all services of the stack, as they may need the one that is stopped
		add = addAsPlanned(add)
	}
	if ev.hasReleaseFinding(s) {
		add(ev.releaseFinding(s))
	}
	for _, svc := range s.Services {
		ev.examineService(s, svc, add)
		ev.examineRoles(s, svc, add)
	}
}

// addAsPlanned returns a function that marks findings as planned before it adds them.
func addAsPlanned(add func(Finding)) func(Finding) {
	return func(f Finding) {
		// What a node's outage causes is only as planned as that outage, which may be another node's.
		if f.cause.Kind != KindNode {
			f.Planned = true
		}
		add(f)
	}
}

func (ev *Evidence) hasReleaseFinding(s *api.StackStatus) bool {
	return isHalted(s) || ev.hasUnresolvedFailure(s)
}

// isHalted reports whether a stack's newest release waits for an operator.
func isHalted(s *api.StackStatus) bool {
	return s.Outcome == api.OutcomePaused || s.Outcome == api.OutcomeNeedsOperator
}

// hasUnresolvedFailure reports whether a stack's newest release has failed, and the stack hasn't recovered since.
func (ev *Evidence) hasUnresolvedFailure(s *api.StackStatus) bool {
	if !s.Failed || s.Outcome == "" || s.Outcome == api.OutcomeSucceeded {
		return false
	}
	return !status.HasRecovered(s, ev.FailedReleases[s.Stack])
}

// releaseFinding returns the finding about a release that has failed or halted.
func (ev *Evidence) releaseFinding(s *api.StackStatus) Finding {
	stack := subject(KindStack, s.Stack)
	// After a rollback, the earlier release runs again, so that is only a warning.
	f := stack.finding(CodeReleaseFailed, cmp.Or(s.Reason, "its newest release failed"),
		"run `orch status "+s.Stack+"`").withLink(stack).criticalIf(s.Outcome != api.OutcomeRolledBack)
	if isHalted(s) {
		f.Code = CodeReleaseHalted
	}
	// The aftermath says what serves now, and which log shows the failure.
	if aftermath := verdict.AftermathOf(s); aftermath != nil {
		f.Summary = aftermath.Summary()
		f.Problem = cmp.Or(aftermath.Reason, f.Problem)
		f.Advice = "deploy the version that should run" // an operator may have aborted a good one
		if aftermath.Log != "" {
			f.Advice = "read `orch logs " + shellwords.Quote(aftermath.Log) + "`, then " + f.Advice
		}
	}
	if ev.HasSucceeded[s.Stack] { // there is a release to return to
		f.Remedy = RemedyRollBackStack
	}
	return f.causedBy(releaseCause(s.Stack, ev.FailedReleases[s.Stack]))
}

// releaseCause returns the service that has made a release fail, or the zero value. r may be nil.
func releaseCause(stack string, r *api.Release) Subject {
	for _, step := range r.GetSteps() {
		// A skipped step has only failed because a dependency did, and a tolerated one lets the release continue.
		if step.State == api.StepFailed && !step.Skipped && !step.Tolerated {
			return subject(KindService, stack+"/"+step.Service)
		}
	}
	return Subject{}
}

// awaitsReboot reports whether a stack lacks a task because an operator has drained its node to stop it.
func (ev *Evidence) awaitsReboot(s *api.StackStatus) bool {
	for _, svc := range s.Services {
		for _, t := range ev.Tasks[spec.ServiceID(s.Stack, svc.Name)] {
			if !state.Ready(t) && ev.mayAwaitStoppedNode(t) {
				return true
			}
		}
	}
	return false
}

// mayAwaitStoppedNode reports whether a task is on a node that is drained with --stop. A task that has no node may be
// waiting for any such node.
func (ev *Evidence) mayAwaitStoppedNode(t *api.Task) bool {
	if t.NodeId == "" {
		return slices.ContainsFunc(ev.Nodes, (*api.Node).GetDrainStops)
	}
	return ev.nodeByID(t.NodeId).GetDrainStops()
}
