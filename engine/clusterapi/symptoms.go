package clusterapi

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/status"
	"orch/engine/state"
	"orch/internal/wake"
)

// listenTime is how long after its start a task has to open its ports, before a deployment warns.
const listenTime = time.Second

// CheckStack returns what is wrong with the ports and the requests of a stack's services. Nodes that are too old for
// the check add nothing. It finds what a successful deployment can hide: a ready task that doesn't listen on its port,
// or a new version that fails far more requests than the old one.
func (s *Server) CheckStack(
	ctx context.Context, r *connect.Request[api.CheckStackRequest],
) (*connect.Response[api.CheckStackResponse], error) {
	v := s.Store.View()
	stack := v.Stack(r.Msg.Stack)
	if stack == nil {
		return nil, notFound(v, "stack", r.Msg.Stack)
	}
	ctx, cancel := context.WithTimeout(ctx, listenTime+usageTimeout)
	defer cancel()
	usage := sync.OnceValue(func() *api.GetUsageResponse {
		return Usage(ctx, v, s.Nodes, &api.UsageQuery{Stack: stack.Name})
	})
	services := v.ServicesOf(stack.Name)
	found := make([]*api.ServiceProblem, len(services))
	var work sync.WaitGroup
	for i, svc := range services {
		if len(api.ServedPorts(svc.Spec.Ports, svc.Spec.Routes)) == 0 {
			continue
		}
		work.Go(func() {
			ro := v.Rollout(svc.RolloutId)
			found[i] = s.closedPort(ctx, v, svc)
			if found[i] == nil && isRecentDeploy(v, stack, ro) {
				totals := usage()
				old := countRequests(totals, svc.Id, ro.FromVersion)
				current := s.countRecentRequests(ctx, v, svc, totals, rollout.WholeWindow(v, ro, time.Now()))
				found[i] = regression(svc, current, old, status.FailureAdvice(v, svc, time.Now()))
			}
		})
	}
	work.Wait()
	found = slices.DeleteFunc(found, func(p *api.ServiceProblem) bool { return p == nil })
	return connect.NewResponse(&api.CheckStackResponse{Problems: found}), nil
}

// comparisonPeriod is how long after its rollout a version is compared with the old one.
const comparisonPeriod = 10 * time.Minute

// isRecentDeploy reports whether a rollout, which may be nil, has just deployed a version. A version that has served
// for longer, or that a rollback returns to, isn't new.
func isRecentDeploy(v state.View, stack *api.Stack, ro *api.Rollout) bool {
	return ro.GetRelease() == stack.Release && state.IsDeploy(v.Release(stack.Name, stack.Release)) &&
		time.Since(ro.GetEndedAt().AsTime()) < comparisonPeriod
}

// closedPort has the node of one of a service's tasks connect to its ports. It returns nil if all are open.
func (s *Server) closedPort(ctx context.Context, v state.View, svc *api.Service) *api.ServiceProblem {
	tasks := v.TasksOf(svc.Id)
	i := slices.IndexFunc(tasks, func(t *api.Task) bool { return state.Ready(t) && state.Wanted(t) })
	if i < 0 || state.AgentSet(v.Node(tasks[i].NodeId)) < state.KeepsProblems {
		return nil // no task is ready, or its agent is too old for the query
	}
	// A task that has only just started is checked again until it is listenTime old. An older one is checked once.
	t := tasks[i]
	age := max(0, time.Since(t.Status.StartedAt.AsTime())) // the node's clock may be ahead
	until := time.Now().Add(listenTime - age)
	for {
		a, err := s.Nodes.Ask(ctx, t.NodeId, &api.Ask{What: &api.Ask_Ports{Ports: &api.PortsQuery{Task: t.Id}}})
		if err != nil {
			return &api.ServiceProblem{
				Service: svc.Name, Text: "its ports could not be checked: " + err.Error(), Advice: "run `orch doctor`",
			}
		}
		if len(a.GetSymptoms()) == 0 {
			return nil
		}
		if time.Now().After(until) || !wake.Sleep(ctx, listenTime/10) {
			return status.TaskProblem(svc, a.Symptoms...)
		}
	}
}

// These are the thresholds of failsFarMore.
const (
	minFailed   = 5   // requests
	minShare    = 0.1 // of all requests
	worseFactor = 5
)

// requestCount is what the proxies of all nodes have counted for one version of a service.
type requestCount struct {
	failed, all uint64
	lastFailure string
}

// countRequests returns all requests to a version since the proxies started.
func countRequests(usage *api.GetUsageResponse, service, version string) (c requestCount) {
	for _, node := range usage.Nodes {
		for _, traffic := range node.Services {
			if traffic.Service != service || traffic.Version != version {
				continue
			}
			c.failed += traffic.Failed
			c.all += traffic.Failed + traffic.Served()
		}
	}
	return c
}

// countRecentRequests returns the requests to a service's version within a window. A node that doesn't respond adds
// nothing.
func (s *Server) countRecentRequests(
	ctx context.Context, v state.View, svc *api.Service, usage *api.GetUsageResponse, window time.Duration,
) (c requestCount) {
	var nodes []*api.Node
	var totals []*api.ServiceTraffic // of each of the nodes
	for _, n := range v.Nodes() {
		for _, total := range usage.Nodes[n.Name].GetServices() {
			if total.Service == svc.Id && total.Version == svc.Version {
				nodes = append(nodes, n)
				totals = append(totals, total)
			}
		}
	}
	query := &api.TrafficQuery{Service: svc.Id, Version: svc.Version, Window: durationpb.New(window)}
	for i, reply := range askAll(ctx, s.Nodes, nodes, &api.Ask{What: &api.Ask_Traffic{Traffic: query}}) {
		if recent := reply.answer.GetTraffic(); recent != nil {
			c.addRecent(totals[i], recent)
		}
	}
	return c
}

// addRecent adds one node's requests within a window. A window counts failed attempts, even if a retry has served the
// client, and only the total counts failed clients. So each failed attempt before the window excuses one of those.
func (c *requestCount) addRecent(total *api.ServiceTraffic, recent *api.TrafficCount) {
	earlierFailures := total.Failures - min(recent.Failures, total.Failures)
	failed := total.Failed - min(earlierFailures, total.Failed)
	failed = min(failed, recent.Failures+recent.Abandoned) // earlierFailures lacks the clients that gave up
	served := recent.Requests - min(recent.Failures, recent.Requests)
	c.failed += failed
	c.all += failed + served
	if failed > 0 {
		c.lastFailure = total.LastFailure
	}
}

func (c requestCount) failedShare() float64 { return float64(c.failed) / float64(max(c.all, 1)) }

// failsFarMore reports whether a version fails far more of its requests than an old one.
func (c requestCount) failsFarMore(old requestCount) bool {
	share := c.failedShare()
	if c.failed < minFailed || share < minShare {
		return false
	}
	if share >= worseFactor*old.failedShare() {
		return true
	}
	// A share that was large already can't grow by worseFactor. Then it is enough to get halfway to all requests.
	// It still has to grow by minShare: if the old version failed nearly all requests too, the new one isn't to blame.
	halfwayToAll := (1 + old.failedShare()) / 2
	return share >= halfwayToAll && share >= old.failedShare()+minShare
}

// regression returns the problem of a service whose version fails far more requests than an older one, or nil.
func regression(svc *api.Service, current, old requestCount, advice string) *api.ServiceProblem {
	if !current.failsFarMore(old) {
		return nil
	}
	return &api.ServiceProblem{
		Service: svc.Name, Code: api.SymptomRequestsFailing, Advice: advice,
		Text: fmt.Sprintf("the new version has failed %d of %d requests, and the old one %d of %d: %s",
			current.failed, current.all, old.failed, old.all, current.lastFailure),
	}
}
