package clusterapi

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/volume/risk"
)

// PreviewLoss returns where the tasks of a node would go if it were lost now, and what depends on it.
func (s *Server) PreviewLoss(
	ctx context.Context, r *connect.Request[api.PreviewLossRequest],
) (*connect.Response[api.PreviewLossResponse], error) {
	v := s.Store.View()
	n, err := findNode(v, r.Msg.Node)
	if err != nil {
		return nil, err
	}
	tasks, takes, err := simulate.Loss(ctx, v, n.Name, s.Strategy, time.Now())
	if err != nil {
		return nil, err
	}
	out := &api.PreviewLossResponse{
		Tasks: tasks, Takes: durationpb.New(takes), NoQuorum: losesQuorum(s.Engines.Engines(), n.Id),
	}
	for _, found := range risk.ByNode(v, "", time.Now()) {
		if found.Node == n.Name {
			out.Risk = found
		}
	}
	return connect.NewResponse(out), nil
}

// ListNodeRisks returns what depends on each node. A stack that doesn't exist yet has no risks.
func (s *Server) ListNodeRisks(
	_ context.Context, r *connect.Request[api.ListNodeRisksRequest],
) (*connect.Response[api.ListNodeRisksResponse], error) {
	v, stack := s.Store.View(), r.Msg.Stack
	out := &api.ListNodeRisksResponse{HasSucceeded: v.Stack(stack).GetStableRelease() != 0}
	if nodes, _ := v.Size(); nodes < 2 {
		return connect.NewResponse(out), nil // it goes without saying that everything depends on the only node
	}
	out.Risks = risk.ByNode(v, stack, time.Now())
	if stack != "" {
		out.Advice = risk.Advice(v, stack)
	}
	return connect.NewResponse(out), nil
}

// losesQuorum reports whether the engines without one of them can't elect a leader.
func losesQuorum(engines []*api.EngineStatus, lost string) bool {
	if !slices.ContainsFunc(engines, func(e *api.EngineStatus) bool { return e.NodeId == lost }) {
		return false // the node is a worker
	}
	voters, remaining := 0, 0
	for _, e := range engines {
		switch e.State {
		case api.EngineLeader, api.EngineVoter:
			voters++
			if e.NodeId != lost && !e.CannotWrite {
				remaining++
			}
		case api.EngineUnreachable:
			voters++
		case api.EngineJoining:
			continue // it has no vote yet
		}
	}
	return remaining <= voters/2
}
