package dispatch

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/ca"
)

// Log lines don't travel in an agent's session. Logs registers a subscription, and sends its id to each node through
// the session. Each agent then calls PublishLogs with that id, which hands its lines to the waiting Logs.

// subscriptions holds the open log streams by id.
type subscriptions struct {
	mu  sync.Mutex
	all map[string]*subscription
}

// add registers a stream under a new id.
func (s *subscriptions) add(sub *subscription) (id string) {
	id = rand.Text()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[string]*subscription{}
	}
	s.all[id] = sub
	return id
}

type subscription struct {
	lines chan logPart
	done  <-chan struct{} // closed when Logs returns
}

// logPart is a batch of log lines from one node.
type logPart struct {
	node  string
	batch *api.LogBatch
}

// confirmTimeout is how long an agent may take to confirm that it reads its access log. It does that at once, unless it
// is too old to know what that is.
const confirmTimeout = 5 * time.Second

// These limit how long nodes may send nothing of logs that aren't followed, as when their Docker or their disk hangs.
const (
	logSilenceTimeout = time.Minute
	// searchSilenceTimeout applies with a filter or a start time, as a node may then read much without finding a line.
	searchSilenceTimeout = 10 * time.Minute
)

// Logs requests the logs of tasks, given by node, or the nodes' access logs, and passes them to emit until all nodes
// have sent their last line, ctx ends, or emit fails. For a node that isn't connected or doesn't answer, it emits a
// batch with an error.
//
// query.AccessOf, if set, is the stack or service whose access log is read. query.Created has the creation time of each
// task, in the order of the ids, so it may only be set for a single node.
func (d *Dispatcher) Logs(
	ctx context.Context, byNode map[string][]string, query *api.LogRequest, emit func(*api.LogBatch) error,
) error {
	ctx, cancel := context.WithCancel(ctx)
	sub := &subscription{lines: make(chan logPart, 64), done: ctx.Done()}
	id := d.logs.add(sub)
	defer d.endLogStream(id, byNode)
	var watches sync.WaitGroup
	defer watches.Wait()
	defer cancel() // it runs first, and ends the watches

	relay := &logRelay{
		request: query, emit: emit, nodeName: d.nodeName,
		waiting: map[string]bool{}, unconfirmed: map[string]bool{}, disconnected: make(chan string),
	}
	for node, tasks := range byNode {
		request := &api.LogRequest{
			Subscription: id, TaskIds: tasks, Follow: query.Follow, Tail: query.Tail, Since: query.Since,
			AccessOf: query.AccessOf, Filter: query.Filter, Created: query.Created,
		}
		s := d.queue(node, &api.EngineMessage{Kind: &api.EngineMessage_Logs{Logs: request}})
		if s == nil {
			if err := relay.reportUnconnected(node, len(tasks)); err != nil {
				return err
			}
			continue
		}
		relay.waiting[node] = true
		if query.AccessOf != "" {
			relay.unconfirmed[node] = true
		}
		watches.Go(func() { relay.watch(ctx, node, s.closed) })
	}
	return relay.run(ctx, sub.lines)
}

// logRelay passes on the lines that nodes send for one request, and says which nodes' lines are missing.
type logRelay struct {
	request  *api.LogRequest
	emit     func(*api.LogBatch) error
	nodeName func(id string) string

	waiting      map[string]bool // the nodes that have yet to send their last line
	unconfirmed  map[string]bool // the nodes that have yet to confirm a request for access logs
	disconnected chan string     // receives the nodes whose sessions end
}

// watch tells run when the session of a node is closed.
func (r *logRelay) watch(ctx context.Context, node string, closed <-chan struct{}) {
	select {
	case <-ctx.Done():
		return
	case <-closed:
	}
	select {
	case <-ctx.Done():
	case r.disconnected <- node:
	}
}

// run emits lines until no node is waited for.
func (r *logRelay) run(ctx context.Context, lines <-chan logPart) error {
	confirmation := time.NewTimer(confirmTimeout)
	defer confirmation.Stop()
	if len(r.unconfirmed) == 0 {
		confirmation.Stop() // it would only prolong the silence that is allowed
	}
	for len(r.waiting) > 0 {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case node := <-r.disconnected:
			if err := r.giveUp(node, "disconnected: its logs may be incomplete"); err != nil {
				return err
			}
		case <-confirmation.C:
			for node := range r.unconfirmed {
				if err := r.giveUp(node, "doesn't answer: its access log is missing"); err != nil {
					return err
				}
			}
		case <-r.silence():
			for node := range r.waiting {
				if err := r.giveUp(node, "doesn't answer: its logs may be incomplete"); err != nil {
					return err
				}
			}
		case p := <-lines:
			if err := r.pass(p.node, p.batch); err != nil {
				return err
			}
		}
	}
	return nil
}

// silence returns a channel that signals when the nodes, from now on, have been silent for too long.
func (r *logRelay) silence() <-chan time.Time {
	if r.request.Follow {
		return nil // a task may write nothing for hours
	}
	if r.request.Filter != nil || r.request.Since != nil {
		return time.After(searchSilenceTimeout)
	}
	return time.After(logSilenceTimeout)
}

// pass emits a node's batch. Older agents ignore the fields of a request that they don't know, which shows here. A
// newer agent sets Access and Filtered to confirm that it has understood those parts of the request.
func (r *logRelay) pass(node string, b *api.LogBatch) error {
	if b.Access {
		delete(r.unconfirmed, node)
	}
	if r.request.Filter != nil && len(b.Lines) > 0 && !b.Filtered {
		return r.giveUp(node, "runs a version of orch that can't filter logs: upgrade it")
	}
	if b.End {
		// It has ended without confirming. If it is no longer waited for, giveUp has reported it already.
		if r.unconfirmed[node] && r.waiting[node] {
			b.Error = r.describe(node, "runs a version of orch that has no access logs: upgrade it")
		}
		delete(r.waiting, node)
	}
	return r.emit(b)
}

// giveUp stops waiting for a node and emits its problem, unless its log has already ended.
func (r *logRelay) giveUp(node, problem string) error {
	if !r.waiting[node] {
		return nil
	}
	delete(r.waiting, node)
	return r.emit(&api.LogBatch{Error: r.describe(node, problem)})
}

func (r *logRelay) reportUnconnected(node string, tasks int) error {
	missing := fmt.Sprintf("the logs of %d of its tasks are missing", tasks)
	if r.request.AccessOf != "" {
		missing = "its access log is missing"
	}
	return r.emit(&api.LogBatch{Error: r.describe(node, "isn't connected: "+missing)})
}

func (r *logRelay) describe(node, problem string) string {
	return fmt.Sprintf("node %s %s", r.nodeName(node), problem)
}

// endLogStream ends a log stream and cancels it on the nodes.
func (d *Dispatcher) endLogStream(id string, byNode map[string][]string) {
	d.logs.mu.Lock()
	delete(d.logs.all, id)
	d.logs.mu.Unlock()
	for node := range byNode {
		d.queue(node, &api.EngineMessage{
			Kind: &api.EngineMessage_LogCancel{LogCancel: &api.LogCancel{Subscription: id}},
		})
	}
}

// PublishLogs implements api.AgentService. It ends the stream if nobody reads the lines any more.
func (d *Dispatcher) PublishLogs(
	ctx context.Context, stream *connect.ClientStream[api.LogBatch],
) (*connect.Response[api.PublishLogsResponse], error) {
	who := ca.From(ctx)
	var sub *subscription
	defer func() {
		// However this stream ends, even by a broken connection, Logs has to stop waiting for this node.
		if sub != nil {
			select {
			case sub.lines <- logPart{who.ID, &api.LogBatch{End: true}}:
			case <-sub.done:
			}
		}
	}()
	for stream.Receive() {
		b := stream.Msg()
		if sub == nil { // the first batch says which request the stream is for
			d.logs.mu.Lock()
			sub = d.logs.all[b.Subscription]
			d.logs.mu.Unlock()
		}
		if sub == nil {
			return nil, connect.NewError(connect.CodeNotFound, errors.New("these logs are no longer requested"))
		}
		if b.End {
			break // an agent's last batch is empty, and the deferred function sends the end
		}
		select {
		case sub.lines <- logPart{who.ID, &api.LogBatch{
			Lines: b.Lines, Error: b.Error, Access: b.Access, Filtered: b.Filtered,
		}}:
		case <-sub.done:
			return connect.NewResponse(&api.PublishLogsResponse{}), nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return connect.NewResponse(&api.PublishLogsResponse{}), stream.Err()
}
