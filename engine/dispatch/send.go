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
	allTasks        bool                 // the session is new, or any assignment may have changed
	hasBackupReport bool                 // the agent has reported on backups
	queue           []*api.EngineMessage // log requests, queries and commands
}

// delivered is what a session has sent.
type delivered struct {
	membership         *api.Membership
	hasSentAssignments bool
	tasks              sentTasks
	kept               resumption // what the agent has from its last session; the first assignments use it up
	volumes            sentVolumes
	backups            sentBackups
}

// encoders limits how many sessions make messages at once. Thousands would keep each other from sending heartbeats.
var encoders = make(chan struct{}, runtime.GOMAXPROCS(0))

// send writes to the stream. It returns, and so ends the session, once the agent is silent. received gets the error
// with which the stream's other direction has ended.
func (d *Dispatcher) send(
	ctx context.Context, s *session, sent *delivered, stream *connect.BidiStream[api.AgentMessage, api.EngineMessage],
	received <-chan error, silent <-chan time.Time,
) error {
	// Heartbeats answer the agent's, which saves a wake-up. The timer is for when these are late.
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
			next = d.messages(s, sent)
			<-encoders
			turn = nil
		}
		for _, m := range next {
			var err error
			if !s.readsPacked { // an older agent can't read compressed messages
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
func (d *Dispatcher) messages(s *session, sent *delivered) []*api.EngineMessage {
	out := d.takeOutbox(s)
	var head, tables, tasks []*api.EngineMessage
	if out.checkMembership {
		if m := d.membership(s.node); m != nil && !proto.Equal(m, sent.membership) {
			head = append(head, &api.EngineMessage{Kind: &api.EngineMessage_Membership{Membership: m}})
			sent.membership = m
		}
	}
	for _, frames := range out.tables {
		tables = append(tables, packed.Join(frames))
	}

	// Volumes and assignments come from the same view, so an agent never has a task that is newer than its volumes.
	v := d.Store.View()
	// Orders don't depend on the endpoint table, so they are also sent while the session awaits a full one.
	if s.takesOrders { // older agents know no orders
		if m := sent.volumes.update(v, s.node); m != nil {
			head = append(head, packed.Pack(&api.EngineMessage{Kind: &api.EngineMessage_Volumes{Volumes: m}}))
		}
	}
	assignments := sent.updateTasks(builder{v, d.Open, d.Logger}, s.node, out)
	if assignments.Full || len(assignments.Tasks)+len(assignments.Removed) > 0 {
		kind := &api.EngineMessage_Assignments{Assignments: assignments}
		tasks = append(tasks, packed.Pack(&api.EngineMessage{Kind: kind}))
	}
	// Backups come after the assignments, because they run commands in tasks.
	if s.takesOrders && sent.hasSentAssignments {
		if m := sent.backups.update(d, v, s.node, out.hasBackupReport); m != nil {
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

// takeOutbox empties a session's outbox and returns its content. It returns nothing while the session awaits a full
// table. The round that queues that table wakes it again.
func (d *Dispatcher) takeOutbox(s *session) outbox {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s.awaitsFullTable {
		return outbox{}
	}
	out := s.outbox
	s.outbox = outbox{}
	return out
}

// updateTasks returns the assignments for the tasks in an outbox, and records them as sent.
func (sent *delivered) updateTasks(b builder, node string, out outbox) *api.Assignments {
	switch {
	case !out.allTasks: // this includes the empty outbox of a session that awaits its first table
		return sent.tasks.update(b, node, out.tasks)
	case sent.hasSentAssignments: // changes were missed, or were too many to list
		return sent.tasks.update(b, node, sent.tasks.withCurrentIDs(b.view, node))
	default:
		return sent.firstAssignments(b, node)
	}
}

// firstAssignments returns the assignments that start a session. The tasks that the agent has kept count as sent.
func (sent *delivered) firstAssignments(b builder, node string) *api.Assignments {
	sent.tasks = sentTasks{}
	if sent.kept.isResumed() {
		sent.tasks = sent.kept.matching
	}
	m := sent.tasks.update(b, node, sent.kept.idsToSend(b.view, node))
	m.Full, m.Resumed = true, sent.kept.isResumed()
	sent.hasSentAssignments = true
	sent.kept = resumption{} // frees its view
	return m
}
