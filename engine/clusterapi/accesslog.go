package clusterapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// accessLogs sends the requests that the routes of a stack or a service, given by id, took on all nodes, or on one.
// With `follow`, it includes nodes that join or come back later, and only ends with ctx.
func (s *Server) accessLogs(
	ctx context.Context, of, on string, m *api.LogsRequest, send func(*api.LogBatch) error,
) error {
	if err := send(&api.LogBatch{Access: true}); err != nil { // the client checks that this engine has access logs
		return err
	}
	if !logged(s.Store.View(), m) {
		text := fmt.Sprintf("no route of %s logs its requests: add access_log = True to route()", of)
		if err := send(&api.LogBatch{Error: text}); err != nil {
			return err
		}
	}
	w := s.Watch()
	defer w.Stop()
	logs := mergeLogs(ctx, m)
	defer logs.close()
	known, open := map[string]bool{}, 0
	ask := &api.LogRequest{AccessOf: of, Follow: m.Follow, Tail: m.Tail, Since: m.Since, Filter: m.Filter}
	start := sync.OnceFunc(logs.start)
	for {
		for _, n := range s.Store.View().Nodes() {
			if known[n.Id] || !api.ServesRoutes(n.Labels) || on != "" && n.Id != on {
				continue
			}
			known[n.Id] = true
			open++
			logs.add(0, func(ctx context.Context, emit func(*api.LogBatch) error) error {
				return s.accessLog(ctx, n.Id, ask, emit)
			})
		}
		start()
		for waiting := true; waiting; {
			if open == 0 && !m.Follow {
				return nil
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case all := <-logs.entries:
				ended, err := logs.send(all, send)
				if err != nil {
					return fmt.Errorf("cannot read the access logs: %w", err)
				}
				open -= ended
			case <-w.Wake():
				w.Take()
				waiting = !m.Follow
			}
		}
	}
}

// logged reports whether any of the requested routes has an access log.
func logged(v state.View, m *api.LogsRequest) bool {
	return slices.ContainsFunc(v.ServicesOf(m.Stack), func(svc *api.Service) bool {
		return svc.Name == cmp.Or(m.Service, svc.Name) &&
			slices.ContainsFunc(svc.Spec.GetRoutes(), func(r *api.RouteSpec) bool { return r.AccessLog > 0 })
	})
}

// accessLog reads the access log of a node, given by id. With `follow`, it continues when the node's agent has
// restarted.
func (s *Server) accessLog(
	ctx context.Context, node string, ask *api.LogRequest, emit func(*api.LogBatch) error,
) error {
	for {
		last, confirmed := time.Now(), false
		err := s.LogSource.Logs(ctx, map[string][]string{node: nil}, ask, func(b *api.LogBatch) error {
			confirmed = confirmed || b.Access
			for _, l := range b.Lines {
				last = l.Time.AsTime()
			}
			return emit(b)
		})
		if err != nil || !ask.Follow {
			return err
		}
		if !confirmed && s.connected(node) {
			return nil // its agent has no access logs
		}
		if !s.LogSource.Connected(ctx, node) {
			return ctx.Err()
		}
		since := timestamppb.New(last.Add(precision))
		ask = &api.LogRequest{AccessOf: ask.AccessOf, Follow: true, Tail: -1, Since: since, Filter: ask.Filter}
	}
}

// precision is that of the times in access logs.
const precision = time.Millisecond

// connected reports whether a node is connected now.
func (s *Server) connected(node string) bool {
	over, cancel := context.WithCancel(context.Background())
	cancel()
	return s.LogSource.Connected(over, node)
}
