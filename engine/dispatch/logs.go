package dispatch

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/spec"
)

// subscriptions holds the open log streams by id.
type subscriptions struct {
	mu  sync.Mutex
	all map[string]*subscription
}

type subscription struct {
	lines chan logPart
	done  <-chan struct{}
}

// logPart is a batch of log lines from one node.
type logPart struct {
	node  string
	batch *api.LogBatch
}

// confirmWithin is how long an agent may take to confirm that it reads its access log. It does that at once, unless it
// is too old to know what that is.
const confirmWithin = 5 * time.Second

// Logs requests the logs of tasks, given by node, or the nodes' access logs, and passes them to emit until all nodes
// have sent their last line, ctx ends, or emit fails. For a node that isn't connected or doesn't answer, it emits a
// batch with an error. ask.Created may only be set for a single node.
func (d *Dispatcher) Logs(
	ctx context.Context, byNode map[string][]string, ask *api.LogRequest, emit func(*api.LogBatch) error,
) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sub := &subscription{lines: make(chan logPart, 64), done: ctx.Done()}
	id := rand.Text()
	d.logs.mu.Lock()
	if d.logs.all == nil {
		d.logs.all = map[string]*subscription{}
	}
	d.logs.all[id] = sub
	d.logs.mu.Unlock()
	defer d.forget(id, byNode)

	waiting, unconfirmed := map[string]bool{}, map[string]bool{}
	gone := make(chan string)
	var watches sync.WaitGroup
	defer watches.Wait()
	defer cancel()
	for node, tasks := range byNode {
		request := &api.LogRequest{
			Subscription: id, TaskIds: tasks, Follow: ask.Follow, Tail: ask.Tail, Since: ask.Since,
			AccessOf: ask.AccessOf, Filter: ask.Filter, Created: ask.Created,
		}
		s := d.queue(node, &api.EngineMessage{Kind: &api.EngineMessage_Logs{Logs: request}})
		if s == nil {
			missing := fmt.Sprintf("the logs of %d of its tasks are missing", len(tasks))
			if ask.AccessOf != "" {
				missing = "its access log is missing"
			}
			text := fmt.Sprintf("node %s isn't connected: %s", d.name(node), missing)
			if err := emit(&api.LogBatch{Error: text}); err != nil {
				return err
			}
			continue
		}
		waiting[node] = true
		if ask.AccessOf != "" {
			unconfirmed[node] = true
		}
		watches.Go(func() {
			select {
			case <-ctx.Done():
				return
			case <-s.closed:
			}
			select {
			case <-ctx.Done():
			case gone <- node:
			}
		})
	}
	silent := time.NewTimer(confirmWithin)
	defer silent.Stop()
	for len(waiting) > 0 {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case node := <-gone:
			if !waiting[node] {
				continue
			}
			delete(waiting, node)
			text := fmt.Sprintf("node %s disconnected: its logs may be incomplete", d.name(node))
			if err := emit(&api.LogBatch{Error: text}); err != nil {
				return err
			}
		case <-silent.C:
			for node := range unconfirmed {
				if !waiting[node] {
					continue
				}
				delete(waiting, node)
				text := fmt.Sprintf("node %s doesn't answer: its access log is missing", d.name(node))
				if err := emit(&api.LogBatch{Error: text}); err != nil {
					return err
				}
			}
		case p := <-sub.lines:
			if p.batch.Access {
				delete(unconfirmed, p.node)
			}
			if p.batch.End && unconfirmed[p.node] && waiting[p.node] {
				const text = "node %s runs a version of orch that has no access logs: upgrade it"
				p.batch.Error = fmt.Sprintf(text, d.name(p.node))
			}
			if ask.Filter != nil && len(p.batch.Lines) > 0 && !p.batch.Filtered {
				if !waiting[p.node] {
					continue
				}
				delete(waiting, p.node)
				const text = "node %s runs a version of orch that can't filter logs: upgrade it"
				p.batch = &api.LogBatch{Error: fmt.Sprintf(text, d.name(p.node))}
			}
			if p.batch.End {
				delete(waiting, p.node)
			}
			if err := emit(p.batch); err != nil {
				return err
			}
		}
	}
	return nil
}

// name returns a node's name, or its id if the node is unknown.
func (d *Dispatcher) name(node string) string {
	v := d.Store.View()
	if n := v.Node(node); n != nil {
		return n.Name
	}
	for _, gone := range v.Cluster().GetRemoved() {
		if gone.Id == node && gone.Name != "" {
			return gone.Name + " (removed)"
		}
	}
	return node
}

// queue queues m for a node and returns the node's session, or nil if it has none.
func (d *Dispatcher) queue(node string, m *api.EngineMessage) *session {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.sessions[node]
	if s != nil {
		stack, _ := spec.SplitServiceID(m.GetAsk().GetAddress().GetService())
		if stack != "" && !slices.Contains(s.probed, stack) { // the node needs the stack's part of the table first
			s.probed = append(s.probed, stack)
			d.startOver(s)
		}
		s.tasks = append(s.tasks, m.GetLogs().GetTaskIds()...) // the node needs their assignments first
		s.queue = append(s.queue, m)
		s.news.Set()
	}
	return s
}

// forget ends a log stream and cancels it on the nodes.
func (d *Dispatcher) forget(id string, byNode map[string][]string) {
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
		// This also ends the part of an agent that disconnects.
		if sub != nil {
			select {
			case sub.lines <- logPart{who.ID, &api.LogBatch{End: true}}:
			case <-sub.done:
			}
		}
	}()
	for stream.Receive() {
		b := stream.Msg()
		if sub == nil {
			d.logs.mu.Lock()
			sub = d.logs.all[b.Subscription]
			d.logs.mu.Unlock()
		}
		if sub == nil {
			return nil, connect.NewError(connect.CodeNotFound, errors.New("these logs are no longer requested"))
		}
		if b.End {
			break // the deferred function sends the end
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
