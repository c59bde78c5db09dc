package clusterapi

import (
	"context"
	"errors"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/logcursor"
	"orch/engine/state"
	"orch/internal/wake"
)

// reconnectTimeout is how long a request for logs waits at a time for a node to connect.
const reconnectTimeout = 2 * time.Second

// readNodeLogs passes on the logs of tasks on a node. When following, it continues after the node has reconnected.
func (s *Server) readNodeLogs(
	ctx context.Context, node string, request *api.LogRequest, emit func(*api.LogBatch) error,
) error {
	if s.Store.View().Node(node).GetStatus() == api.NodeUp {
		// It may be on its way to a new leader. If not, Logs reports that.
		connectsWithin(ctx, s.LogSource, node, reconnectTimeout)
	}
	cursor := logcursor.New(request.Since, request.Tail) // remembers where to continue, so that no line is sent twice
	for attempt := 1; ; attempt++ {
		began := time.Now()
		next := &api.LogRequest{Follow: request.Follow, Filter: request.Filter, Created: request.Created}
		next.Since, next.Tail = cursor.Open(began)
		// Logs reports a lost session as a batch's Error, not in its result. Other problems look the same, and are told
		// apart below by failing again at once.
		wasInterrupted := false
		err := s.LogSource.Logs(ctx, map[string][]string{node: request.TaskIds}, next, func(b *api.LogBatch) error {
			wasInterrupted = wasInterrupted || b.Error != ""
			cursor.Advance(b)
			return emit(b)
		})
		if err != nil {
			return err
		}
		if !wasInterrupted || !request.Follow {
			return nil
		}
		if attempt > 1 && time.Since(began) < time.Second {
			return nil // it has failed again at once, so the problem is a lasting one
		}
		if isBack, err := s.awaitReconnect(ctx, node, request.TaskIds); !isBack {
			return err
		}
	}
}

// awaitReconnect waits until a node is connected again. It gives up without an error once all of the tasks have ended.
func (s *Server) awaitReconnect(ctx context.Context, node string, tasks []string) (isBack bool, err error) {
	isLive := func(id string) bool { return state.Live(s.Store.View().Task(id)) }
	for {
		// Its old session takes a moment to end.
		if wake.Sleep(ctx, time.Second/4) && connectsWithin(ctx, s.LogSource, node, reconnectTimeout) {
			return true, nil
		}
		if err := ctx.Err(); err != nil {
			return false, err
		}
		if !slices.ContainsFunc(tasks, isLive) {
			return false, nil
		}
		if leader, _ := s.Store.Leader(); leader != s.NodeID { // no node will connect
			return false, connect.NewError(connect.CodeUnavailable, errors.New("this engine is no longer the leader"))
		}
	}
}
