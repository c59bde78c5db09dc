package doctor

import (
	"cmp"
	"context"
	"fmt"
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
		f := stack.finding(cmp.Or(s.Reason, "its newest release failed"), "`orch status "+s.Stack+"`").withLink(stack)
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
		add(f)
	}
	for _, svc := range s.Services {
		id := s.Stack + "/" + svc.Name
		service := subject(KindService, id)
		isRepeated := hasFailed && svc.Failed && svc.Ready >= svc.Want // its rollout failed, and it serves
		if outage := status.Outage(s, svc, p.now); outage != "" && !isRepeated {
			add(service.finding(outage, "`orch explain "+id+"`").withLink(service))
		}
		if svc.OnlyNode != "" {
			problem := fmt.Sprintf("all of its %d tasks run on node %s, although other nodes could take some",
				svc.Want, svc.OnlyNode)
			add(service.finding(problem, "`orch rebalance "+s.Stack+"`").withRemedy(RemedyRebalance))
		}
		if svc.Warning != "" {
			advice := "`orch service inspect " + id + "`"
			if svc.Autoscale != nil {
				advice += ", `orch service scaling " + id + "`"
			}
			add(service.finding(svc.Warning, advice).withLink(service))
		}
	}
}
