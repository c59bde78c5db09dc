package doctor

import (
	"cmp"
	"context"
	"slices"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/control/status"
	"orch/internal/shellwords"
)

// fetchStacks gets the stacks, and the newest release of those in which that has failed.
func (p *clusterStatus) fetchStacks(ctx context.Context, client clients.Cluster) error {
	stacks, err := client.ListStacks(ctx, connect.NewRequest(&api.ListStacksRequest{}))
	if err != nil {
		return err
	}
	p.stacks, p.failedReleases, p.hasSucceeded = stacks.Msg.Stacks, map[string]*api.Release{}, map[string]bool{}
	for _, s := range p.stacks {
		if s.Outcome != api.OutcomeFailed {
			continue
		}
		r, err := client.ListReleases(ctx, connect.NewRequest(&api.ListReleasesRequest{Stack: s.Stack}))
		if err != nil && connect.CodeOf(err) != connect.CodeNotFound { // it may have been removed meanwhile
			return err
		}
		if err == nil && len(r.Msg.Releases) > 0 {
			p.failedReleases[s.Stack] = r.Msg.Releases[0]
			p.hasSucceeded[s.Stack] = slices.ContainsFunc(r.Msg.Releases, func(r *api.Release) bool {
				return r.Outcome == api.OutcomeSucceeded
			})
		}
	}
	return nil
}

// examineStack adds the problems of a stack's newest release, and what is wrong with its services now.
func (p *clusterStatus) examineStack(s *api.StackStatus, add func(Finding)) {
	ended := s.Outcome != "" && s.Outcome != api.OutcomeSucceeded
	isStuck := s.Outcome == api.OutcomePaused || s.Outcome == api.OutcomeNeedsOperator
	hasFailed := isStuck || s.Failed && ended && !status.HasRecovered(s, p.failedReleases[s.Stack])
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
		if p.hasSucceeded[s.Stack] {
			f.Remedy = RemedyRollBackStack
		}
		add(f.causedBy(releaseCause(s.Stack, p.failedReleases[s.Stack])))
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
