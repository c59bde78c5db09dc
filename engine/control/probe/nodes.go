package probe

import (
	"context"
	"errors"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"orch/engine/api"
	"orch/engine/control/rollout"
)

// sampleVisit returns the sample of a probe of type visit. If the task's node can't be asked, as when its agent is too
// old, the sample is good and has no requests: that says nothing about a version, and real requests still count.
func (a *Asker) sampleVisit(ctx context.Context, request rollout.ProbeOf) *api.Sample {
	visit := request.Visit
	queries := slices.Concat(visit.Requests, a.withHTTP(ctx, request.Service, visit.IfHTTP))
	results := make([]*api.VisitResult, len(queries))
	var all errgroup.Group
	for i, q := range queries {
		all.Go(func() error {
			answer, err := a.askNode(ctx, visit.Node, &api.Ask{What: &api.Ask_Visit{Visit: q}})
			results[i] = answer.GetVisit()
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return &api.Sample{Ok: true, Reason: oneLine("no request was sent: "+err.Error(), maxReason)}
	}
	return rollout.JudgeVisit(queries, results)
}

// withHTTP returns the queries whose ports any proxy has seen respond in HTTP.
func (a *Asker) withHTTP(ctx context.Context, service string, queries []*api.VisitQuery) (known []*api.VisitQuery) {
	if len(queries) == 0 || a.Requests == nil {
		return nil
	}
	counts, _, _ := a.Requests(ctx, &api.TrafficQuery{Service: service}) // without an answer, no port has shown it
	for _, q := range queries {
		hasPort := func(c *api.TrafficCount) bool { return slices.Contains(c.GetHttpPorts(), q.Port) }
		if slices.ContainsFunc(counts, hasPort) {
			known = append(known, q)
		}
	}
	return known
}

// sampleMemory returns the sample of a probe of type room.
func (a *Asker) sampleMemory(ctx context.Context, request rollout.ProbeOf) *api.Sample {
	query := &api.UsageQuery{Service: request.Service}
	usage := map[string]*api.NodeUsage{}
	var mu sync.Mutex
	var work sync.WaitGroup
	for node := range request.Memory.Tasks {
		work.Go(func() {
			answer, _ := a.askNode(ctx, node, &api.Ask{What: &api.Ask_Usage{Usage: query}}) // silence means no room
			mu.Lock()
			defer mu.Unlock()
			usage[node] = answer.GetUsage()
		})
	}
	work.Wait()
	return request.Memory.Judge(usage)
}

func (a *Asker) askNode(ctx context.Context, node string, ask *api.Ask) (*api.Answer, error) {
	if a.Node == nil {
		return nil, errors.New("nodes can't be asked here")
	}
	return a.Node(ctx, node, ask)
}
