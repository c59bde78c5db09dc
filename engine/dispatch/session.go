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
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/internal/wake"
)

// session is one agent's stream. A round (round.go) turns changes of the state into entries in its outbox, and takes
// the updates of the endpoint table from the feed (feed.go).
type session struct {
	node         string
	interval     time.Duration // of heartbeats
	readsPacked  bool          // older agents don't
	appliesTable bool          // its agent applies the endpoint table; one without a network doesn't
	takesOrders  bool          // its agent follows orders for volumes and backups
	news         wake.Signal   // there is something to send
	beat         wake.Signal   // a heartbeat has arrived
	closed       chan struct{}
	end          sync.Once

	// Dispatcher.mu guards these:
	outbox
	awaitsFullTable bool       // the outbox is held back, so that nothing overtakes the rows that it needs
	kept            resumption // until a round passes it to the feed
	probedStacks    []string   // stacks whose rows it needs to answer an engine's probes
	table           tableProgress
}

func newSession(h *api.Hello, kept resumption, interval time.Duration) *session {
	return &session{
		node: h.NodeId, interval: interval, appliesTable: h.Follows, readsPacked: h.Unpacks,
		outbox: outbox{checkMembership: true, allTasks: true}, kept: kept,
		table: tableProgress{awaitedEpoch: unknownEpoch}, closed: make(chan struct{}),
		takesOrders: h.Facts.GetCommandSet() >= state.RecordsVolumes,
	}
}

func (s *session) close() { s.end.Do(func() { close(s.closed) }) }

// Session implements api.AgentService. It serves one agent for as long as that stays connected:
//  1. The agent sends a hello, and negotiateResumption finds out what it can keep from its last session (resume.go).
//  2. begin commits what the agent knows, so that no assignment is based on an older status.
//  3. The engine sends a welcome. From then on, one goroutine receives, and this one sends (send.go).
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
	kept, err := d.negotiateResumption(hello, stream)
	if err != nil {
		return err
	}
	s, err := d.begin(ctx, hello, kept)
	if err != nil {
		return err
	}
	defer d.finish(s)
	// The welcome tells the agent from which address its connection comes, or "" if that isn't a host and a port.
	observed, _, _ := net.SplitHostPort(stream.Peer().Addr)
	err = stream.Send(&api.EngineMessage{Kind: &api.EngineMessage_Welcome{Welcome: &api.Welcome{
		ClusterId: d.Store.View().Cluster().GetId(), Heartbeat: durationpb.New(s.interval), Observed: observed,
		OrdersVolumes: ordersVolumes(d.Store.View()), Resumes: true,
	}}})
	if err != nil {
		return err
	}
	received := make(chan error, 1)
	silence := time.NewTimer(downAfter * s.interval)
	defer silence.Stop()
	go func() { // ends with the stream, which ends when Session returns
		received <- d.receive(ctx, s, stream, silence)
	}()
	return d.send(ctx, s, &delivered{kept: kept}, stream, received, silence.C)
}

// begin commits the facts and statuses in a node's hello, and registers its session in place of any earlier one.
func (d *Dispatcher) begin(ctx context.Context, h *api.Hello, kept resumption) (*session, error) {
	d.mu.Lock()
	leading := d.leading
	d.mu.Unlock()
	if !leading {
		return nil, connect.NewError(connect.CodeUnavailable, errors.New("this engine does not lead"))
	}
	d.countHello(h.NodeId, 1)
	defer d.countHello(h.NodeId, -1)
	if err := d.markUp(ctx, h); err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	if err := d.reports.enqueueAndWait(ctx, &api.ReportStatus{NodeId: h.NodeId, Statuses: h.Running}); err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	s := newSession(h, kept, d.heartbeat())
	s.news.Set()
	unreported := unreportedAfter(d.Store.View(), h)
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.leading { // it may have stepped down during the commits
		return nil, connect.NewError(connect.CodeUnavailable, errors.New("this engine does not lead"))
	}
	if old := d.sessions[h.NodeId]; old != nil { // negotiateResumption only closes it if the new session resumes
		old.close()
	}
	d.sessions[h.NodeId] = s
	d.lastSeen[h.NodeId] = time.Now()
	d.unreported.set(h.NodeId, unreported)
	d.wakeControlLoop.Set()
	d.requestFullTable(s)
	return s, nil
}

// countHello counts the hellos of a node that are being answered. A node that waits for the leader isn't silent.
func (d *Dispatcher) countHello(node string, n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.openHellos == nil {
		d.openHellos = map[string]int{}
	}
	d.openHellos[node] += n
	if d.openHellos[node] == 0 {
		delete(d.openHellos, node)
	}
	d.lastSeen[node] = time.Now()
}

// markUp marks the node up and stores its facts, if that is new.
func (d *Dispatcher) markUp(ctx context.Context, h *api.Hello) error {
	n := d.Store.View().Node(h.NodeId)
	facts := completeFacts(n, h.Facts)
	if n != nil && n.Status == api.NodeUp && proto.Equal(n.Facts, facts) {
		return nil
	}
	_, err := d.Store.Propose(ctx, &api.Command{
		Time: timestamppb.Now(),
		Kind: &api.Command_SetNode{SetNode: &api.SetNode{Id: h.NodeId, Status: api.NodeUp, Facts: facts}},
	})
	return err
}

// finish closes a session, and forgets what its node has reported, unless a newer session has replaced it.
func (d *Dispatcher) finish(s *session) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s.close()
	if d.sessions[s.node] == s {
		delete(d.sessions, s.node)
		d.unreported.setAll(s.node) // its host may be restarting, so no status is certain
		d.volumeReports.forget(s.node)
		d.progress.nodesToCheck[s.node] = true
		d.scheduleResubscription(s.node)
	}
	d.wakeControlLoop.Set()
}

// receive handles the agent's messages until the stream fails. Each of them resets the timer silence.
func (d *Dispatcher) receive(
	ctx context.Context, s *session, stream *connect.BidiStream[api.AgentMessage, api.EngineMessage],
	silence *time.Timer,
) error {
	for {
		awaitMessage(ctx) // only saves memory: Receive would hold a large buffer while it waits
		m, err := stream.Receive()
		if err != nil {
			return err
		}
		silence.Reset(downAfter * s.interval)
		d.mu.Lock()
		d.lastSeen[s.node] = time.Now()
		d.mu.Unlock()
		switch k := m.Kind.(type) {
		case *api.AgentMessage_Heartbeat:
			s.beat.Set()
		case *api.AgentMessage_Report:
			d.takeStatusReport(ctx, s, k.Report)
		case *api.AgentMessage_Facts:
			d.reports.enqueueFacts(s.node, k.Facts)
		case *api.AgentMessage_Exec:
			d.commands.resolve(s.node, k.Exec.GetId(), k.Exec)
		case *api.AgentMessage_Answer:
			d.asks.resolve(s.node, k.Answer.GetId(), k.Answer)
		case *api.AgentMessage_Followed:
			d.takeTableReport(s, k.Followed)
		case *api.AgentMessage_Volumes:
			d.takeVolumeReport(s, k.Volumes)
		case *api.AgentMessage_Backups:
			d.takeBackupReport(s, k.Backups)
		case *api.AgentMessage_Wake:
			d.wakes.put(d.Store.View(), s.node, k.Wake)
		}
	}
}
