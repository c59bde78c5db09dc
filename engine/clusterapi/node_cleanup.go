package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/state/presence"
)

const (
	// reportsCleanupSet is the command set since which agents answer a CleanupQuery.
	reportsCleanupSet = 14
	// cleanupQueryTimeout is how long a node may take to answer. It doesn't have to ask its runtimes for that.
	cleanupQueryTimeout = 3 * time.Second
)

// GetNodeCleanup asks a node what it still has to remove after its tasks have ended. It fails with Aborted if
// they never will, because the node's drain needs an operator.
func (s *Server) GetNodeCleanup(
	ctx context.Context, r *connect.Request[api.GetNodeCleanupRequest],
) (*connect.Response[api.GetNodeCleanupResponse], error) {
	v := s.Store.View()
	n, err := findNode(v, r.Msg.Node)
	if err != nil {
		return nil, err
	}
	if err := checkDrainCanFinish(v, n); err != nil {
		return nil, connect.NewError(connect.CodeAborted, err)
	}
	if n.Status != api.NodeUp {
		return nil, connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("node %s is down", n.Name))
	}
	if s.Nodes == nil || state.AgentSet(n) < reportsCleanupSet {
		return nil, connect.NewError(connect.CodeUnimplemented,
			fmt.Errorf("the agent of node %s is too old to report its cleanup: run `orch upgrade`", n.Name))
	}
	query := &api.CleanupQuery{KeptTasks: keptTasks(v, n, time.Now())}
	ctx, cancel := context.WithTimeout(ctx, cleanupQueryTimeout)
	defer cancel()
	answer, err := s.Nodes.Ask(ctx, n.Id, &api.Ask{What: &api.Ask_Cleanup{Cleanup: query}})
	var refusal interface{ WithoutNode() string }
	if errors.As(err, &refusal) { // the node has answered that it can't clean up
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New(refusal.WithoutNode()))
	}
	if err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return connect.NewResponse(&api.GetNodeCleanupResponse{Cleanup: answer.Cleanup}), nil
}

// checkDrainCanFinish returns an error if a task on a node can neither leave it nor stop.
func checkDrainCanFinish(v state.View, n *api.Node) error {
	isAbsent := presence.Check(v, n.Id, presence.Need{}) != nil
	for _, t := range v.TasksOn(n.Id) {
		reason := phrase.ReasonOf(t.Wait)
		isNeverSpared := state.Wanted(t) && phrase.IsNeverSpared(reason)
		// The task is tied to its node, and only that node could confirm that it has stopped.
		awaitsReturn := isAbsent && state.Live(t) && phrase.ObstacleOf(reason).Cause == api.CauseNodeDown
		if isNeverSpared || awaitsReturn {
			return fmt.Errorf("the drain can't finish, as task %s stays: %s", t.Id, phrase.Reason(t.Wait))
		}
	}
	return nil
}

// keptTasks returns the ids of the tasks whose containers stay on a node. A task that has just ended may still have its
// row although the control loop is about to delete it, and the node would seem to have finished before it has begun.
func keptTasks(v state.View, n *api.Node, now time.Time) (ids []string) {
	deleted := map[string][]string{} // by service
	for _, t := range v.TasksOn(n.Id) {
		_, isPlanned := deleted[t.ServiceId]
		if svc := v.Service(t.ServiceId); svc != nil && !isPlanned && !state.Live(t) {
			deleted[svc.Id] = reconcile.Service(v, svc, state.NodeProgress{}, now, nil).Changes.GetDeleteTasks()
		}
		if !slices.Contains(deleted[t.ServiceId], t.Id) {
			ids = append(ids, t.Id)
		}
	}
	return ids
}
