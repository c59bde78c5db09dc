package problem

import (
	"cmp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/verdict"
	"orch/internal/shellwords"
)

// examineStack adds the problems of a stack's newest release, and what is wrong with its services now.
func (ev *Evidence) examineStack(s *api.StackStatus, add func(Finding)) {
	if ev.awaitsReboot(s) { // this covers all services of the stack, as they may need the one that is stopped
		add = addAsPlanned(add)
	}
	if restore := ev.RestoreAdvice[s.Stack]; restore != "" {
		add = addWithRestoreAdvice(add, restore)
	}
	v := ev.stackVerdict(s)
	if ev.hasReleaseFinding(s) {
		add(ev.releaseFinding(s, v))
	}
	for _, svc := range s.Services {
		ev.examineService(s, svc, add)
		ev.examineRoles(s, svc, add)
		ev.examineDeployNotes(s, svc, add)
	}
	if v.Change.State == api.ChangeBlocked {
		add(ev.blockedFinding(s, v))
	}
	ev.examineRoutine(s, v, add)
}

// addAsPlanned returns a function that marks findings as planned before it adds them.
func addAsPlanned(add func(Finding)) func(Finding) {
	return func(f Finding) {
		// What a node's outage causes is only as planned as that outage, which may be another node's.
		if f.cause.Kind != KindNode {
			f = f.inPlannedOutage()
		}
		add(f)
	}
}

// addWithRestoreAdvice returns a function that adds the way back from a refresh to the findings about its failure.
func addWithRestoreAdvice(add func(Finding), restore string) func(Finding) {
	return func(f Finding) {
		// A rollback that can't start the old image pauses, and is then only reported as an unready service.
		isAboutFailure := f.Code == CodeReleaseFailed || f.Code == CodeReleaseHalted || f.Code == CodeServiceUnready
		if isAboutFailure && f.cause == (Subject{}) {
			f.Advice = strings.TrimPrefix(f.Advice+"; "+restore, "; ")
		}
		add(f)
	}
}

// hasReleaseFinding reports whether a stack's newest release has failed or halted, and not just one of its services.
func (ev *Evidence) hasReleaseFinding(s *api.StackStatus) bool {
	v := ev.stackVerdict(s)
	return v.NeedsOperator() && v.Change.Cause.GetService() == ""
}

// releaseFinding returns the finding about a release that has failed or halted.
func (ev *Evidence) releaseFinding(s *api.StackStatus, v verdict.Verdict) Finding {
	stack := subject(KindStack, s.Stack)
	// After a rollback, the earlier release runs again, so that is only a warning.
	isUndone := s.Outcome == api.OutcomeRolledBack || v.Change.State == api.ChangeFailedRestored
	f := stack.finding(CodeReleaseFailed, cmp.Or(s.Reason, "its newest release failed"),
		"run `orch status "+s.Stack+"`").withLink(stack).criticalIf(!isUndone)
	if v.Change.State == api.ChangeAwaitingOperator {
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
	return slices.ContainsFunc(s.Services, func(svc *api.ServiceStatus) bool {
		node := verdict.OfService(s, svc).Health.Cause.GetNode()
		return node != "" && ev.nodeNamed(node).GetDrainStops()
	})
}
