package clusterapi

import (
	"context"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/verdict"
)

// refreshInterval is the interval at which a watched status is computed even without a change of the state,
// as a status also depends on the time.
const refreshInterval = 250 * time.Millisecond

// WatchStack sends the stack's status after each change.
func (s *Server) WatchStack(
	ctx context.Context, r *connect.Request[api.WatchStackRequest], out *connect.ServerStream[api.StackStatus],
) error {
	gone := &api.StackStatus{Stack: r.Msg.Stack, Removed: true, Converged: true}
	if r.Msg.Release > 0 { // for a client that waits for a release, the removal is a failure
		gone = &api.StackStatus{
			Stack: r.Msg.Stack, Release: r.Msg.Release, Removed: true,
			Failed: true, Outcome: api.OutcomeRemoved, Reason: "the stack was removed",
		}
	}
	missing := notFound(s.Store.View(), "stack", r.Msg.Stack)
	statusIn := func(v state.View) *api.StackStatus {
		out := verdict.NewJudge(v, time.Now()).Release(r.Msg.Stack, r.Msg.Release)
		if out != nil && !verdict.OfStack(out).IsSettled() {
			out.Unowned = awaitedAdoptions(v, r.Msg.Stack) // existing volumes that an operator has to adopt
		}
		return out
	}
	return streamStatus(ctx, s, out, watched[*api.StackStatus]{status: statusIn, notFound: missing, whenRemoved: gone})
}

// message is the constraint that pointers to T are protobuf messages.
type message[T any] interface {
	*T
	proto.Message
}

// watched is something whose status a client watches.
type watched[P any] struct {
	status      func(state.View) P // returns nil if it doesn't exist
	notFound    error              // if it doesn't exist at the start
	whenRemoved P                  // the last message, if any
}

// streamStatus sends a status, and again after each change, until its subject is removed.
func streamStatus[T any, P message[T]](
	ctx context.Context, s *Server, out *connect.ServerStream[T], subject watched[P],
) error {
	w := s.Watch()
	defer w.Stop()
	tick := time.NewTicker(refreshInterval)
	defer tick.Stop()
	var last P
	for {
		current := subject.status(s.Store.View())
		switch {
		case current == nil && last == nil:
			return subject.notFound
		case current == nil && subject.whenRemoved == nil:
			return nil
		case current == nil:
			return out.Send(subject.whenRemoved)
		case last == nil || !proto.Equal(last, current):
			if err := out.Send(current); err != nil {
				return err
			}
			last = current
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.Wake():
			w.Take()
		case <-tick.C:
		}
	}
}

// Events sends the recent events and, with `follow`, all later ones.
func (s *Server) Events(
	ctx context.Context, r *connect.Request[api.EventsRequest], out *connect.ServerStream[api.Event],
) error {
	from, sent := uint64(0), 0
	for {
		events, next, more := s.History.Since(from)
		for _, e := range events {
			if r.Msg.Stack == "" || r.Msg.Stack == e.Stack {
				if err := out.Send(e); err != nil {
					return err
				}
				sent++
			}
		}
		from = next
		if !r.Msg.Follow {
			// A removed stack may still have events, so its name only counts as unknown if it has none.
			if v := s.Store.View(); r.Msg.Stack != "" && sent == 0 && v.Stack(r.Msg.Stack) == nil {
				return notFound(v, "stack", r.Msg.Stack)
			}
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-more:
		}
	}
}
