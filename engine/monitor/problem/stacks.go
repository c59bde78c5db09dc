package problem

import (
	"cmp"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/internal/shellwords"
)

// examineStack adds the problems of a stack's newest release, and what is wrong with its services now.
func (p *Evidence) examineStack(s *api.StackStatus, add func(Finding)) {
	ended := s.Outcome != "" && s.Outcome != api.OutcomeSucceeded
	isStuck := s.Outcome == api.OutcomePaused || s.Outcome == api.OutcomeNeedsOperator
	hasFailed := isStuck || s.Failed && ended && !status.HasRecovered(s, p.FailedReleases[s.Stack])
	if hasFailed {
		stack := subject(KindStack, s.Stack)
		f := stack.finding(CodeReleaseFailed, cmp.Or(s.Reason, "its newest release failed"),
			"run `orch status "+s.Stack+"`").withLink(stack).criticalIf(s.Outcome != api.OutcomeRolledBack)
		if isStuck {
			f.Code = CodeReleaseHalted
		}
		if a := status.AftermathOf(s); a != nil {
			f.Summary, f.Problem = a.Summary(), cmp.Or(a.Reason, f.Problem)
			f.Advice = "deploy the version that should run" // an operator may have aborted a good one
			if a.Log != "" {
				f.Advice = "read `orch logs " + shellwords.Quote(a.Log) + "`, then " + f.Advice
			}
		}
		if p.HasSucceeded[s.Stack] {
			f.Remedy = RemedyRollBackStack
		}
		add(f.causedBy(releaseCause(s.Stack, p.FailedReleases[s.Stack])))
	}
	for _, svc := range s.Services {
		p.examineService(s, svc, hasFailed, add)
		p.examineRoles(s, svc, add)
	}
}

// releaseCause returns the service that has made a release fail, or the zero value. r may be nil.
func releaseCause(stack string, r *api.Release) Subject {
	for _, step := range r.GetSteps() {
		if step.State == api.StepFailed && !step.Skipped && !step.Tolerated {
			return subject(KindService, stack+"/"+step.Service)
		}
	}
	return Subject{}
}
