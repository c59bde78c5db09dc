package doctor

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/monitor/problem"
)

// This file repeats what a deployment has noted. None of it is a problem, so a call that fails or takes too long
// must not fail the examination.

const (
	notesTimeout = 10 * time.Second
	// recentRollout is for how long engines compare the requests of a new version with those of the old one.
	recentRollout = 10 * time.Minute
)

// recentChecks returns what a deployment warns of, for each stack that has just been updated.
func recentChecks(ctx context.Context, client clients.Cluster, ev *problem.Evidence) map[string][]*api.ServiceProblem {
	ctx, cancel := context.WithTimeout(ctx, notesTimeout)
	defer cancel()
	isRecent := func(svc *api.ServiceStatus) bool {
		r := svc.Rollout
		return r.GetOutcome() == api.OutcomeSucceeded && ev.Now.Sub(r.EndedAt.AsTime()) < recentRollout
	}
	found := make([][]*api.ServiceProblem, len(ev.Stacks))
	var calls errgroup.Group
	calls.SetLimit(8)
	for i, s := range ev.Stacks {
		if s.Stopped || !slices.ContainsFunc(s.Services, isRecent) {
			continue
		}
		calls.Go(func() error {
			r, _ := clients.Call(ctx, client.CheckStack, &api.CheckStackRequest{Stack: s.Stack})
			found[i] = r.GetProblems()
			return nil
		})
	}
	_ = calls.Wait() // none fails
	byStack := map[string][]*api.ServiceProblem{}
	for i, s := range ev.Stacks {
		byStack[s.Stack] = found[i]
	}
	return byStack
}
