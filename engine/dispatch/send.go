package dispatch

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/api/packed"
)

// Each session has one goroutine that writes to its stream. Rounds (round.go) note in the session's outbox what may
// have changed, and wake it. It then compares the newest state with what it has delivered, and sends the difference. So
// a task that changes three times while its node is slow costs one assignment.

// outbox is what a session has yet to send.
type outbox struct {
	checkMembership bool                 // the membership may have changed
	tables          [][]packed.Frame     // updates of the endpoint table
	tasks           []string             // whose assignments may have changed
	allTasks        bool                 // the assignment of any task may have changed
	hasBackupReport bool                 // the agent has reported on backups
	queue           []*api.EngineMessage // log requests, queries and commands
}

// delivered is what a session has sent.
type delivered struct {
	membership *api.Membership
	tasks      sentTasks // nil: none yet
	agreed     agreement // what the agent has from its last session; the first assignments use it up
	volumes    sentVolumes
	backups    sentBackups
}

// encoders limits how many sessions make messages at once. Thousands would keep each other from sending heartbeats.
var encoders = make(chan struct{}, runtime.GOMAXPROCS(0))

// send writes to the stream. It returns, and so ends the session, once the agent is silent. received gets the error
// with which the stream's other direction has ended.
func (d *Dispatcher) send(
	ctx context.Context, s *session, known *delivered, stream *connect.BidiStream[api.AgentMessage, api.EngineMessage],
	received <-chan error, silent <-chan time.Time,
) error {
	// Heartbeats answer those of the agent, which saves a wake-up. The timer is for when these are late.
	patience := s.interval + s.interval/5
	late := time.NewTimer(patience)
	defer late.Stop()
	heartbeat := []*api.EngineMessage{{Kind: &api.EngineMessage_Heartbeat{Heartbeat: &api.Heartbeat{}}}}
	// turn is encoders while the outbox has something, and otherwise nil, which disables its case. So heartbeats go on
	// while the session waits for its turn.
	var turn chan<- struct{}
	for {
		var next []*api.EngineMessage
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-received:
			return err
		case <-s.closed:
			return connect.NewError(connect.CodeUnavailable, errors.New("the session was closed"))
		case <-silent:
			return connect.NewError(connect.CodeDeadlineExceeded, errors.New("no heartbeat"))
		case <-late.C:
			next = heartbeat
		case <-s.beat.C():
			next = heartbeat
		case <-s.news.C():
			turn = encoders
		case turn <- struct{}{}:
			next = d.messages(s, known)
			<-encoders
			turn = nil
		}
		for _, m := range next {
			var err error
			if !s.unpacks { // an older agent can't read compressed messages
				if m, err = packed.Unpack(m); err != nil {
					return err
				}
			}
			if err := stream.Send(m); err != nil {
				return err
			}
			late.Reset(patience)
		}
	}
}

// messages empties a session's outbox, and returns its messages in the order in which the agent needs them.
func (d *Dispatcher) messages(s *session, known *delivered) []*api.EngineMessage {
	out := d.takeOutbox(s)
	var head, tables, tasks []*api.EngineMessage
	if out.checkMembership {
		if m := d.membership(s.node); m != nil && !proto.Equal(m, known.membership) {
			head = append(head, &api.EngineMessage{Kind: &api.EngineMessage_Membership{Membership: m}})
			known.membership = m
		}
	}
	for _, frames := range out.tables {
		tables = append(tables, packed.Join(frames))
	}

	// Volumes and assignments come from the same view, so an agent never has a task that is newer than its volumes.
	v := d.Store.View()
	// Orders don't depend on the endpoint table, so they are also sent while the session is paused.
	if s.takesOrders { // older agents know no orders
		if m := known.volumes.update(v, s.node); m != nil {
			head = append(head, packed.Pack(&api.EngineMessage{Kind: &api.EngineMessage_Volumes{Volumes: m}}))
		}
	}
	assignments := known.updateTasks(assigner{v, d.Open, d.Logger}, s.node, out)
	if assignments.Full || len(assignments.Tasks)+len(assignments.Removed) > 0 {
		kind := &api.EngineMessage_Assignments{Assignments: assignments}
		tasks = append(tasks, packed.Pack(&api.EngineMessage{Kind: kind}))
	}
	// Backups come after the assignments, because they run commands in tasks. known.tasks is nil while a new session is
	// still paused, and hasn't sent any assignments.
	if s.takesOrders && known.tasks != nil {
		if m := known.backups.update(d, v, s.node, out.hasBackupReport); m != nil {
			tasks = append(tasks, packed.Pack(&api.EngineMessage{Kind: &api.EngineMessage_Backups{Backups: m}}))
		}
	}

	if assignments.Full {
		// An agent that has restarted has to adopt its tasks before it changes the routes to them.
		return slices.Concat(head, tasks, tables, out.queue)
	}
	// Later, the table comes first, so that a new task finds the services that it uses.
	return slices.Concat(head, tables, tasks, out.queue)
}

// takeOutbox empties a session's outbox and returns its content. It returns nothing while the session is paused. It is
// paused until a round has queued the whole endpoint table for it, and that round wakes it again.
func (d *Dispatcher) takeOutbox(s *session) outbox {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s.paused {
		return outbox{}
	}
	out := s.outbox
	s.outbox = outbox{}
	return out
}

// updateTasks returns the assignments for the tasks in an outbox, and records them as sent. Only the first assignments
// of a session are marked as full.
func (known *delivered) updateTasks(a assigner, node string, out outbox) *api.Assignments {
	isFirst := out.allTasks && known.tasks == nil // a new session's outbox has allTasks set
	isResumed := isFirst && known.agreed.matching != nil
	ids := out.tasks
	switch {
	case isResumed: // the tasks that the agent already has count as sent
		known.tasks = known.agreed.matching
		ids = known.agreed.differing(a.view, node)
		known.agreed = agreement{}
	case isFirst:
		known.tasks = sentTasks{}
		ids = known.tasks.all(a.view, node)
	case out.allTasks: // changes were missed, or were too many to list
		ids = known.tasks.all(a.view, node)
	}
	m := known.tasks.update(a, node, ids) // known.tasks is only nil while paused, and then there are no ids
	m.Full, m.Resumed = isFirst, isResumed
	return m
}
