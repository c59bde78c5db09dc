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

// accessLogs sends the access logs of the stack or service that a request names, from the node with the id onlyNode,
// or from all. With `follow`, it includes nodes that join or come back later, and only ends with ctx.
func (s *Server) accessLogs(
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
	logs := mergeLogs(ctx, m)
	defer logs.close()

	request := &api.LogRequest{
		AccessOf: logSubject(m), Follow: m.Follow, Tail: m.Tail, Since: m.Since, Filter: m.Filter,
	}
	added := map[string]bool{} // by node id
	addNewNodes := func() {
		for _, n := range s.Store.View().Nodes() {
			if matchesFilter(onlyNode, n.Id) && api.ServesRoutes(n.Labels) && !added[n.Id] {
				added[n.Id] = true
				// A node may get no requests for hours, so the lines of the others don't wait for it.
				logs.add(notAwaited, func(ctx context.Context, emit func(*api.LogBatch) error) error {
					return s.accessLog(ctx, n.Id, request, emit)
				})
			}
		}
	}
	addNewNodes()
	logs.start()
	for m.Follow || logs.open > 0 { // open counts the nodes' logs that haven't ended
		select {
		case <-ctx.Done():
			return ctx.Err()
		case entries := <-logs.entries:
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

// accessLog reads the access log of a node, given by id. With `follow`, it continues when the node's agent has
// restarted.
func (s *Server) accessLog(
	ctx context.Context, node string, request *api.LogRequest, emit func(*api.LogBatch) error,
) error {
	// last is the time of the newest line that was passed on, or else of the request. A connection that ends without
	// a line leaves it alone, because the node may have lines that it didn't get to send.
	last := time.Now()
	for {
		confirmed := false // the agent has understood the request
		err := s.LogSource.Logs(ctx, map[string][]string{node: nil}, request, func(b *api.LogBatch) error {
			confirmed = confirmed || b.Access
			for _, l := range b.Lines {
				last = l.Time.AsTime()
			}
			return emit(b)
		})
		if err != nil || !request.Follow {
			return err
		}
		if !confirmed && isConnected(s.LogSource, node) {
			return nil // its agent has no access logs
		}
		// The log has ended because the node's session has. Wait for the next one, however long that takes.
		if !s.LogSource.AwaitConnected(ctx, node) {
			return ctx.Err()
		}
		// The node is back. Continue just after the last line that was passed on.
		since := timestamppb.New(last.Add(precision))
		request = &api.LogRequest{
			AccessOf: request.AccessOf, Follow: true, Tail: allLines, Since: since, Filter: request.Filter,
		}
	}
}

// precision is the resolution of the times in access logs.
const precision = time.Millisecond
