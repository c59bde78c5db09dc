package clusterapi

import (
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/state"
)

const (
	// reportsCleanupSet is the command set since which agents answer a CleanupQuery.
	reportsCleanupSet = 14
	// cleanupQueryTimeout is how long a node may take to answer. It doesn't have to ask its runtimes for that.
	cleanupQueryTimeout = 3 * time.Second
)

// GetNodeCleanup asks a node what it still has to remove after its tasks have ended.
func (s *Server) GetNodeCleanup(
	ctx context.Context, r *connect.Request[api.GetNodeCleanupRequest],
) (*connect.Response[api.GetNodeCleanupResponse], error) {
	v := s.Store.View()
	n, err := findNode(v, r.Msg.Node)
	if err != nil {
		return nil, err
	}
	if n.Status != api.NodeUp {
		return nil, connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("node %s is down", n.Name))
	}
	if s.Nodes == nil || state.AgentSet(n) < reportsCleanupSet {
		return nil, connect.NewError(connect.CodeUnimplemented,
			fmt.Errorf("the agent of node %s is too old to report its cleanup: run `orch upgrade`", n.Name))
	}
	query := &api.CleanupQuery{}
	for _, t := range v.TasksOn(n.Id) {
		query.KeptTasks = append(query.KeptTasks, t.Id)
	}
	ctx, cancel := context.WithTimeout(ctx, cleanupQueryTimeout)
	defer cancel()
	answer, err := s.Nodes.Ask(ctx, n.Id, &api.Ask{What: &api.Ask_Cleanup{Cleanup: query}})
	if err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return connect.NewResponse(&api.GetNodeCleanupResponse{Cleanup: answer.Cleanup}), nil
}
