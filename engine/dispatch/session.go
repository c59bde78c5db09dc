package dispatch

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/ca"
	"orch/engine/packed"
	"orch/engine/wake"
)

// session is one agent's stream. Dispatcher.mu guards its fields.
type session struct {
	node   string
	every  time.Duration        // of heartbeats; it never changes
	news   wake.Signal          // there is something to send
	queue  []*api.EngineMessage // log requests, queries and commands
	stale  bool                 // the membership may have changed since it was sent
	tasks  bool                 // the node's tasks may have changed since they were sent
	closed chan struct{}
	end    sync.Once

	unpacks  bool          // its agent reads packed messages
	follows  bool          // its agent applies the endpoint table
	table    sentTable     // what it has sent of the endpoint table, or is about to
	followed *api.Followed // the agent's last report on it
}

func (s *session) close() { s.end.Do(func() { close(s.closed) }) }

// Session implements api.AgentService.
func (d *Dispatcher) Session(
	ctx context.Context, stream *connect.BidiStream[api.AgentMessage, api.EngineMessage],
) error {
	first, err := stream.Receive()
	if err != nil {
		return err
	}
	hello := first.GetHello()
	who := ca.From(ctx)
	switch {
	case hello.GetNodeId() == "":
		return connect.NewError(connect.CodeInvalidArgument, errors.New("a session must start with a Hello"))
	case !who.Verified || who.Role == ca.Operator || who.ID != hello.NodeId:
		return connect.NewError(connect.CodePermissionDenied, errors.New("the certificate belongs to another node"))
	}
	s, err := d.begin(ctx, hello)
	if err != nil {
		return err
	}
	defer d.finish(s)
	observed, _, _ := net.SplitHostPort(stream.Peer().Addr)
	err = stream.Send(&api.EngineMessage{Kind: &api.EngineMessage_Welcome{Welcome: &api.Welcome{
		ClusterId: d.Store.View().Cluster().GetId(), Heartbeat: durationpb.New(s.every), Observed: observed,
	}}})
	if err != nil {
		return err
	}
	received := make(chan error, 1)
	silence := time.NewTimer(downAfter * s.every)
	defer silence.Stop()
	go func() { // ends with the stream, which ends when Session returns
		received <- d.receive(s, stream, silence)
	}()
	return d.send(ctx, s, stream, received, silence.C)
}

func (d *Dispatcher) begin(ctx context.Context, h *api.Hello) (*session, error) {
	d.mu.Lock()
	leading := d.leading
	d.mu.Unlock()
	if !leading {
		return nil, connect.NewError(connect.CodeUnavailable, errors.New("this engine does not lead"))
	}
	if err := d.markUp(ctx, h); err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	if err := d.reports.add(ctx, &api.ReportStatus{NodeId: h.NodeId, Statuses: h.Running}); err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	s := &session{node: h.NodeId, every: d.heartbeat(), closed: make(chan struct{}), stale: true, tasks: true}
	s.follows, s.unpacks = h.Follows, h.Unpacks
	s.news.Set()
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.leading {
		return nil, connect.NewError(connect.CodeUnavailable, errors.New("this engine does not lead"))
	}
	if old := d.sessions[h.NodeId]; old != nil {
		old.close()
	}
	d.sessions[h.NodeId], d.lastSeen[h.NodeId] = s, time.Now()
	return s, nil
}

// markUp marks the node up and stores its facts, if that is new.
func (d *Dispatcher) markUp(ctx context.Context, h *api.Hello) error {
	if n := d.Store.View().Node(h.NodeId); n != nil && n.Status == api.NodeUp && proto.Equal(n.Facts, h.Facts) {
		return nil
	}
	_, err := d.Store.Propose(ctx, &api.Command{
		Time: timestamppb.Now(),
		Kind: &api.Command_SetNode{SetNode: &api.SetNode{Id: h.NodeId, Status: "up", Facts: h.Facts}},
	})
	return err
}

func (d *Dispatcher) finish(s *session) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s.close()
	if d.sessions[s.node] == s {
		delete(d.sessions, s.node)
	}
	d.news.Set()
}

func (d *Dispatcher) receive(
	s *session, stream *connect.BidiStream[api.AgentMessage, api.EngineMessage], silence *time.Timer,
) error {
	for {
		m, err := stream.Receive()
		if err != nil {
			return err
		}
		silence.Reset(downAfter * s.every)
		d.mu.Lock()
		d.lastSeen[s.node] = time.Now()
		d.mu.Unlock()
		switch k := m.Kind.(type) {
		case *api.AgentMessage_Report:
			k.Report.NodeId = s.node
			// Don't wait for the commit. The batch keeps the order.
			d.reports.enqueue(k.Report)
		case *api.AgentMessage_Facts:
			d.reports.enqueueFacts(s.node, k.Facts)
		case *api.AgentMessage_Exec:
			d.commands.resolve(s.node, k.Exec.GetId(), k.Exec)
		case *api.AgentMessage_Answer:
			d.asks.resolve(s.node, k.Answer.GetId(), k.Answer)
		case *api.AgentMessage_Followed:
			d.follow(s, k.Followed)
		}
	}
}

// send writes to the stream. It returns, and so ends the session, once the agent is silent.
func (d *Dispatcher) send(
	ctx context.Context, s *session, stream *connect.BidiStream[api.AgentMessage, api.EngineMessage],
	received <-chan error, silent <-chan time.Time,
) error {
	beat := time.NewTicker(s.every)
	defer beat.Stop()
	sent := sentTasks{}
	var last *api.Membership
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-received:
			return err
		case <-s.closed:
			return connect.NewError(connect.CodeUnavailable, errors.New("the session was closed"))
		case <-silent:
			return connect.NewError(connect.CodeDeadlineExceeded, errors.New("no heartbeat"))
		case <-beat.C:
			kind := &api.EngineMessage_Heartbeat{Heartbeat: &api.Heartbeat{}}
			if err := stream.Send(&api.EngineMessage{Kind: kind}); err != nil {
				return err
			}
		case <-s.news.C():
			d.mu.Lock()
			queue, moved, tasks := s.queue, s.stale, s.tasks
			s.queue, s.stale, s.tasks = nil, false, false
			d.mu.Unlock()
			if moved {
				if m := d.membership(s.node); m != nil && !proto.Equal(m, last) {
					kind := &api.EngineMessage_Membership{Membership: m}
					if err := stream.Send(&api.EngineMessage{Kind: kind}); err != nil {
						return err
					}
					last = m
				}
			}
			if tasks {
				if m := sent.update(d.Store.View(), s.node, d.Open, d.Logger); m != nil {
					m := &api.EngineMessage{Kind: &api.EngineMessage_Assignments{Assignments: m}}
					if s.unpacks {
						m = packed.Pack(m)
					}
					if err := stream.Send(m); err != nil {
						return err
					}
				}
			}
			if s.follows {
				if m := d.endpoints(s); m != nil {
					if err := stream.Send(m); err != nil {
						return err
					}
				}
			}
			for _, m := range queue {
				if err := stream.Send(m); err != nil {
					return err
				}
			}
		}
	}
}
