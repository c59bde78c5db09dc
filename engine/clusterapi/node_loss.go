package clusterapi

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/simulate"
)

// PreviewLoss returns where the tasks of a node would go if it were lost now.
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
	return connect.NewResponse(&api.PreviewLossResponse{
		Tasks: tasks, Takes: durationpb.New(takes), NoQuorum: losesQuorum(s.Engines.Engines(), n.Id),
	}), nil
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
			if e.NodeId != lost {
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
