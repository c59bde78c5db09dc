package doctor

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/spec"
	"orch/playbooks"
)

// This file repeats what a deployment has noted or would note. None of it is a problem, so a call that fails or takes
// too long must not fail the examination.

const (
	notesTimeout = 10 * time.Second
	// recentRollout is for how long engines compare the requests of a new version with those of the old one.
	recentRollout = 10 * time.Minute
	// keepsScripts is the command set since which engines keep the deployed scripts until they are refreshed.
	keepsScripts = 13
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

// fetchOldScripts returns the services whose scripts a deployment with --refresh would replace, by id.
func fetchOldScripts(ctx context.Context, client clients.Cluster, info *api.InfoResponse) map[string]bool {
	version := info.Cluster.GetVersion()
	if version < keepsScripts || version > api.CommandSet { // in a newer cluster, this program's may be the old ones
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, notesTimeout)
	defer cancel()
	r, _ := clients.Call(ctx, client.ListConfigs, &api.ListConfigsRequest{})
	return oldScripts(r.GetConfigs())
}

// oldScripts returns the services that have a script of the library which this program's library lacks, by id.
func oldScripts(configs []*api.ConfigStatus) map[string]bool {
	isCurrent := map[string]bool{} // by digest
	for _, content := range playbooks.LibraryFolder(".") {
		isCurrent[fmt.Sprintf("%x", sha256.Sum256(content))] = true
	}
	services := map[string]bool{}
	for _, c := range configs {
		// The library names the folder after the database.
		service, isScript := strings.CutSuffix(spec.ScriptFolder(c.Config.Name, c.Config.Origin), "-scripts")
		isConcealed := len(c.Config.Content) == 0
		if isScript && !isConcealed && !isCurrent[c.Config.Digest] {
			services[spec.ServiceID(c.Stack, service)] = true
		}
	}
	return services
}
