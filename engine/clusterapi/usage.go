package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/state"
)

// usageTimeout is the time limit for the nodes' answers. It is short, as `orch top` asks every second.
const usageTimeout = 2 * time.Second

// GetUsage returns what the nodes, their tasks and services use.
func (s *Server) GetUsage(
	ctx context.Context, r *connect.Request[api.GetUsageRequest],
) (*connect.Response[api.GetUsageResponse], error) {
	v := s.Store.View()
	stack, service := r.Msg.Stack, r.Msg.Service
	switch {
	case stack != "" && v.Stack(stack) == nil:
		return nil, notFound(v, "stack", stack)
	case service != "" && v.Service(service) == nil:
		return nil, notFound(v, "service", service)
	}
	query := &api.UsageQuery{History: r.Msg.History, Stack: stack, Service: service}
	return connect.NewResponse(Usage(ctx, v, s.Nodes, query)), nil
}

// GetMetrics returns the metrics of this engine.
func (s *Server) GetMetrics(
	ctx context.Context, _ *connect.Request[api.GetMetricsRequest],
) (*connect.Response[api.GetMetricsResponse], error) {
	text, err := s.Metrics(ctx)
	return respond(&api.GetMetricsResponse{Text: text}, err)
}

// Usage sends a query to all nodes at the same time. It applies the query's filters again, as older agents ignore them.
func Usage(ctx context.Context, v state.View, ask Nodes, query *api.UsageQuery) *api.GetUsageResponse {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	out := &api.GetUsageResponse{Nodes: map[string]*api.NodeUsage{}, Silent: map[string]string{}}
	for _, reply := range askAll(ctx, ask, v.Nodes(), &api.Ask{What: &api.Ask_Usage{Usage: query}}) {
		u, err := reply.answer.GetUsage(), reply.err
		switch {
		case errors.Is(err, context.DeadlineExceeded):
			err = fmt.Errorf("it did not answer within %s", usageTimeout)
		case err == nil && u == nil:
			err = errors.New("its answer is empty")
		}
		if err != nil {
			out.Silent[reply.node.Name] = withoutNode(err)
			continue
		}
		filterUsage(v, query, u)
		out.Nodes[reply.node.Name] = u
	}
	return out
}

// filterUsage reduces a node's answer to the services that still exist and that the query selects.
func filterUsage(v state.View, query *api.UsageQuery, u *api.NodeUsage) {
	isExcluded := func(service string) bool { return v.Service(service) == nil || !query.Selects(service) }
	u.Tasks = slices.DeleteFunc(u.Tasks, func(t *api.TaskUsage) bool {
		return isExcluded(v.Task(t.TaskId).GetServiceId())
	})
	u.Services = slices.DeleteFunc(u.Services, func(t *api.ServiceTraffic) bool {
		isOfPastVersion := t.Version != "" && v.Version(t.Service, t.Version) == nil
		return isExcluded(t.Service) || isOfPastVersion
	})
	if h := u.Traffic; h != nil { // a version's history outlives the version
		h.Versions = slices.DeleteFunc(h.Versions, func(t *api.VersionTraffic) bool { return isExcluded(t.Service) })
	}
}

// withoutNode returns the text of an error from a node, for a list that already names the node.
func withoutNode(err error) string {
	if e, ok := err.(interface{ WithoutNode() string }); ok {
		return e.WithoutNode()
	}
	return err.Error()
}
