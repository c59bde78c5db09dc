package clusterapi

import (
	"context"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/status"
	"orch/engine/monitor/review"
	"orch/engine/state"
	"orch/internal/span"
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
	services := v.ServicesOf(stack.Name)
	found := make([]*api.ServiceProblem, len(services))
	var work sync.WaitGroup
	for i, svc := range services {
		if len(api.ServedPorts(svc.Spec.Ports, svc.Spec.Routes)) == 0 {
			continue
		}
		work.Go(func() {
			found[i] = s.closedPort(ctx, v, svc)
			if found[i] == nil {
				found[i] = s.regression(ctx, v, svc)
			}
		})
	}
	work.Wait()
	found = slices.DeleteFunc(found, func(p *api.ServiceProblem) bool { return p == nil })
	return connect.NewResponse(&api.CheckStackResponse{Problems: found}), nil
}

// regression returns the problem of a service whose version the newest release has just deployed, if it is bad.
func (s *Server) regression(ctx context.Context, v state.View, svc *api.Service) *api.ServiceProblem {
	r := review.DeployedBy(v, svc)
	if s.Review == nil || !review.IsRecent(r, time.Now()) || r.Release != v.Stack(svc.Stack).Release {
		return nil
	}
	found, servesSince := s.Review(ctx, r)
	if found == nil {
		return nil
	}
	problem := &api.ServiceProblem{
		Service: svc.Name, Code: api.SymptomRequestsFailing,
		Text:   rollout.RegressionText(v.Release(svc.Stack, r.Release), found),
		Advice: status.FailureAdvice(v, svc, time.Now()),
	}
	// Something else may have failed for a while, such as the network. A rollback would then only restart the tasks.
	if !servesSince.IsZero() {
		problem.Text += "; no request has failed for " + span.Coarse(time.Since(servesSince))
		problem.Advice = "nothing needs to be done unless the failures return; `orch logs " + svc.Stack +
			" --since 15m` may show their cause"
	}
	return problem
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
