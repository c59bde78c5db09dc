package clusterapi

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// sendAccessLogs sends the access logs of the stack or service that a request names, from the node with the id
// onlyNode, or from all. With `follow`, it includes nodes that join or come back later, and only ends with ctx.
func (s *Server) sendAccessLogs(
	ctx context.Context, m *api.LogsRequest, onlyNode string, send func(*api.LogBatch) error,
) error {
	if err := send(&api.LogBatch{Access: true}); err != nil { // the client checks that this engine has access logs
		return err
	}
	if !hasAccessLog(s.Store.View(), m) {
		// A batch's Error is only a warning, and the stream goes on.
		text := fmt.Sprintf("no route of %s logs its requests: add access_log = True to route()", logSubject(m))
		if err := send(&api.LogBatch{Error: text}); err != nil {
			return err
		}
	}
	w := s.Watch()
	defer w.Stop()
	logs := newLogMerger(ctx, m)
	defer logs.close()

	request := &api.LogRequest{
		AccessOf: logSubject(m), Follow: m.Follow, Tail: m.Tail, Since: m.Since, Filter: m.Filter,
	}
	added := map[string]bool{} // by node id
	addNewNodes := func() {
		for _, n := range s.Store.View().Nodes() {
			if matchesFilter(onlyNode, n.Id) && api.ServesRoutes(n.Labels) && !added[n.Id] {
				added[n.Id] = true
				logs.add(liveLogWait, func(ctx context.Context, emit func(*api.LogBatch) error) error {
					return s.readAccessLog(ctx, n.Id, request, emit)
				})
			}
		}
	}
	addNewNodes()
	for m.Follow || logs.openLogs > 0 {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case entries := <-logs.merged():
			if err := logs.send(entries, send); err != nil {
				return fmt.Errorf("cannot read the access logs: %w", err)
			}
		case <-w.Wake():
			w.Take()
			if m.Follow {
				addNewNodes()
			}
		}
	}
	return nil
}

// hasAccessLog reports whether any of the requested routes has an access log. RouteSpec.AccessLog is the percentage of
// the requests that are logged.
func hasAccessLog(v state.View, m *api.LogsRequest) bool {
	return slices.ContainsFunc(v.ServicesOf(m.Stack), func(svc *api.Service) bool {
		return matchesFilter(m.Service, svc.Name) &&
			slices.ContainsFunc(svc.Spec.GetRoutes(), func(r *api.RouteSpec) bool { return r.AccessLog > 0 })
	})
}

// readAccessLog reads the access log of a node, given by id. With `follow`, it continues when the node's agent has
// restarted.
func (s *Server) readAccessLog(
	ctx context.Context, node string, request *api.LogRequest, emit func(*api.LogBatch) error,
) error {
	// last is the time of the newest line that was passed on, or else of the request. A connection that ends without
	// a line leaves it alone, because the node may have lines that it didn't get to send.
	last := time.Now()
	withoutTasks := map[string][]string{node: nil} // an access log belongs to the node
	for {
		agentHasAccessLogs := false
		err := s.LogSource.Logs(ctx, withoutTasks, request, func(b *api.LogBatch) error {
			agentHasAccessLogs = agentHasAccessLogs || b.Access
			for _, l := range b.Lines {
				last = l.Time.AsTime()
			}
			return emit(b)
		})
		if err != nil || !request.Follow {
			return err
		}
		// An older agent doesn't confirm the request. Neither does a node that is away, but that is worth waiting for.
		if !agentHasAccessLogs && isConnected(s.LogSource, node) {
			return nil
		}
		// The log has ended because the node's session has. Wait for the next one, however long that takes.
		if !s.LogSource.AwaitConnected(ctx, node) {
			return ctx.Err()
		}
		// The node is back. Continue just after the last line that was passed on.
		since := timestamppb.New(last.Add(accessLogPrecision))
		request = &api.LogRequest{
			AccessOf: request.AccessOf, Follow: true, Tail: allLines, Since: since, Filter: request.Filter,
		}
	}
}

// accessLogPrecision is the resolution of the times in access logs.
const accessLogPrecision = time.Millisecond
