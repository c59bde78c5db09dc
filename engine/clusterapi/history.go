package clusterapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/monitor/history"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// What a request for the history gets if it doesn't say.
const (
	defaultHistoryRange = 24 * time.Hour
	defaultHistorySteps = 30
)

// GetHistory returns what the nodes and services have used during up to 30 days.
func (s *Server) GetHistory(
	ctx context.Context, r *connect.Request[api.GetHistoryRequest],
) (*connect.Response[api.GetHistoryResponse], error) {
	v := s.Store.View()
	selection, err := selectHistory(v, ca.From(ctx), r.Msg)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(gatherHistory(ctx, v, s.Nodes, selection, reportLimits)), nil
}

// selectHistory checks a request, and returns the nodes and services that it is about.
func selectHistory(v state.View, caller ca.Identity, r *api.GetHistoryRequest) (history.Selection, error) {
	s := history.Selection{
		Last: defaultHistoryRange, MaxSteps: cmp.Or(int(r.MaxSteps), defaultHistorySteps), Nodes: v.Nodes(),
		WithLatency: true,
	}
	if r.Last != nil {
		s.Last = r.Last.AsDuration()
	}
	if err := history.CheckRange(s.Last, r.MaxSteps); err != nil {
		return s, connect.NewError(connect.CodeInvalidArgument, err)
	}
	subjects := filter([]string{r.Stack, r.Service, r.Node}, func(name string) bool { return name != "" })
	if len(subjects) > 1 {
		return s, connect.NewError(connect.CodeInvalidArgument, errors.New("name only one stack, service or node"))
	}
	switch {
	case r.Node != "":
		s.WithHosts = true
		s.Nodes = filter(s.Nodes, func(n *api.Node) bool { return n.Name == r.Node })
		if len(s.Nodes) == 0 {
			return s, notFound(v, "node", r.Node)
		}
		return s, nil
	case r.Service != "":
		svc := v.Service(r.Service)
		if svc == nil {
			return s, notFound(v, "service", r.Service)
		}
		s.Services = []*api.Service{svc}
		return s, checkHistoryAccess(v, caller, svc.Stack)
	case r.Stack != "":
		if v.Stack(r.Stack) == nil {
			return s, notFound(v, "stack", r.Stack)
		}
		s.Services = v.ServicesOf(r.Stack)
		return s, checkHistoryAccess(v, caller, r.Stack)
	}
	s.WithHosts = true
	for _, st := range v.Stacks() {
		if checkHistoryAccess(v, caller, st.Name) == nil {
			s.Services = append(s.Services, v.ServicesOf(st.Name)...)
		}
	}
	slices.SortFunc(s.Services, func(a, b *api.Service) int { return cmp.Compare(a.Id, b.Id) })
	return s, nil
}

// checkHistoryAccess returns an error if the caller is limited to other stacks. Viewers aren't limited to any.
func checkHistoryAccess(v state.View, caller ca.Identity, stack string) error {
	if access.MayChange(v, caller, stack) == nil {
		return nil
	}
	return connect.NewError(connect.CodePermissionDenied,
		fmt.Errorf("operator %q is limited to other stacks, and may not see the history of stack %s", caller.ID, stack))
}
