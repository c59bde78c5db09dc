package clusterapi

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/status"
	"orch/engine/state"
	"orch/internal/wake"
)

// symptomNotes returns a function that returns what is wrong with a ready task on node n, which may be nil, or "".
func symptomNotes(v state.View, now time.Time) func(t *api.Task, n *api.Node) string {
	problems := map[string][]*api.ServiceProblem{} // by service
	last, has := "", false                         // tasks come sorted by service
	hasSymptoms := func(service string) bool {
		if service != last {
			last, has = service, len(v.NodesWithSymptoms(service)) > 0
		}
		return has
	}
	return func(t *api.Task, n *api.Node) string {
		if !state.Ready(t) || !state.Wanted(t) {
			return ""
		}
		for _, y := range n.GetFacts().GetSymptoms() {
			if y.Task == t.Id {
				return status.TaskProblem(v.Service(t.ServiceId), y).Text
			}
		}
		all, isKnown := problems[t.ServiceId]
		if !isKnown && (t.Attempt > status.RestartNotice || hasSymptoms(t.ServiceId)) {
			all = status.Service(v, v.Service(t.ServiceId), now).Problems
			problems[t.ServiceId] = all
		}
		for _, p := range all {
			isOwn := p.Code == status.CodeRestarting && strings.HasPrefix(p.Text, rollout.Short(t.SlotId)+" ")
			if isOwn || p.Code == api.SymptomRequestsFailing {
				return p.Text
			}
		}
		return ""
	}
}

// listenTime is how long after its start a task has to open its ports, before a deployment warns.
const listenTime = time.Second

// CheckStack returns what is wrong with the ports and the requests of a stack's services. Nodes that are too old for
// the check add nothing.
func (s *Server) CheckStack(
	ctx context.Context, r *connect.Request[api.CheckStackRequest],
) (*connect.Response[api.CheckStackResponse], error) {
	v := s.Store.View()
	stack := v.Stack(r.Msg.Stack)
	if stack == nil {
		return nil, notFound(v, "stack", r.Msg.Stack)
	}
	ctx, cancel := context.WithTimeout(ctx, listenTime+usageWithin)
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
			if found[i] = s.closedPort(ctx, v, svc); found[i] == nil && isNew(v, stack, ro) {
				found[i] = regression(svc, ro.FromVersion, usage(), status.FailureAdvice(v, svc, time.Now()))
			}
		})
	}
	work.Wait()
	found = slices.DeleteFunc(found, func(p *api.ServiceProblem) bool { return p == nil })
	return connect.NewResponse(&api.CheckStackResponse{Problems: found}), nil
}

// newFor is how long after its rollout a version is compared with the old one.
const newFor = 10 * time.Minute

// isNew reports whether a rollout, which may be nil, has just deployed a version. The proxies' counters of a version
// that has served for longer, or that a rollback returns to, may have outages that are long over.
func isNew(v state.View, stack *api.Stack, ro *api.Rollout) bool {
	return ro.GetRelease() == stack.Release && state.IsDeploy(v.Release(stack.Name, stack.Release)) &&
		time.Since(ro.GetEndedAt().AsTime()) < newFor
}

// closedPort has the node of one of a service's tasks connect to its ports. It returns nil if all are open.
func (s *Server) closedPort(ctx context.Context, v state.View, svc *api.Service) *api.ServiceProblem {
	tasks := v.TasksOf(svc.Id)
	i := slices.IndexFunc(tasks, func(t *api.Task) bool { return state.Ready(t) && state.Wanted(t) })
	if i < 0 || state.AgentSet(v.Node(tasks[i].NodeId)) < state.KeepsProblems {
		return nil
	}
	t := tasks[i]
	until := time.Now().Add(min(listenTime, listenTime-time.Since(t.Status.StartedAt.AsTime())))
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

// A version fails far more requests than the one before if it has failed minFailed, and a share of them that is at
// least minShare, and either worseFactor times as large or halfway to all of them.
const minFailed, minShare, worseFactor = 5, 0.1, 5

// regression returns the problem of a service whose version fails far more requests than an older one, or nil.
func regression(svc *api.Service, old string, usage *api.GetUsageResponse, advice string) *api.ServiceProblem {
	failed, all, why := map[string]uint64{}, map[string]uint64{}, "" // by version
	for _, u := range usage.Nodes {
		for _, t := range u.Services {
			if t.Service == svc.Id {
				failed[t.Version] += t.Failed
				all[t.Version] += t.Failed + t.Served()
			}
			if t.Service == svc.Id && t.Version == svc.Version && t.Failed > 0 {
				why = t.LastFailure
			}
		}
	}
	share := func(version string) float64 { return float64(failed[version]) / float64(max(all[version], 1)) }
	farMore := max(minShare, min(worseFactor*share(old), (1+share(old))/2))
	if failed[svc.Version] < minFailed || share(svc.Version) < farMore {
		return nil
	}
	return &api.ServiceProblem{
		Service: svc.Name, Code: api.SymptomRequestsFailing, Advice: advice,
		Text: fmt.Sprintf("the new version has failed %d of %d requests, and the old one %d of %d: %s",
			failed[svc.Version], all[svc.Version], failed[old], all[old], why),
	}
}
