package dispatch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/wake"
)

// pollInterval is how often AwaitConnected checks.
const pollInterval = 50 * time.Millisecond

// AwaitConnected waits until a node has a session, and reports whether it has one before ctx ends. Nodes that are up
// need a moment to connect to a new leader.
func (d *Dispatcher) AwaitConnected(ctx context.Context, node string) bool {
	for {
		d.mu.Lock()
		s := d.sessions[node]
		d.mu.Unlock()
		if s != nil {
			return true
		}
		if !wake.Sleep(ctx, pollInterval) {
			return false
		}
	}
}

// Ask sends a query to a node, given by id, and returns the answer. It sets the query's id and
// gives up when ctx ends.
func (d *Dispatcher) Ask(ctx context.Context, node string, ask *api.Ask) (*api.Answer, error) {
	id, answer := d.asks.begin(node)
	defer d.asks.forget(id)
	ask.Id = id
	s := d.queue(node, &api.EngineMessage{Kind: &api.EngineMessage_Ask{Ask: ask}})
	if s == nil {
		return nil, fmt.Errorf("node %s is not connected", d.nodeName(node))
	}
	select {
	case a := <-answer:
		if a.Error != "" {
			return nil, &agentError{d.nodeName(node), a.Error, a.ErrorCode}
		}
		return a, nil
	case <-s.closed:
		return nil, fmt.Errorf("node %s is not connected any more", d.nodeName(node))
	case <-ctx.Done():
		return nil, fmt.Errorf("node %s did not answer: %w", d.nodeName(node), ctx.Err())
	}
}

// AskWhenConnected is like Ask, but first waits for the node to connect.
func (d *Dispatcher) AskWhenConnected(ctx context.Context, node string, ask *api.Ask) (*api.Answer, error) {
	d.AwaitConnected(ctx, node) // if not, Ask returns the error
	return d.Ask(ctx, node, ask)
}

// agentError is an error that an agent has answered with.
type agentError struct{ node, text, code string }

func (e *agentError) Error() string { return "node " + e.node + ": " + e.text }

// WithoutNode returns the error for a reader who knows which node it is about.
func (e *agentError) WithoutNode() string { return e.text }

// ErrorCode returns Answer.error_code.
func (e *agentError) ErrorCode() string { return e.code }

// queue queues m for a node and returns the node's session, or nil if it has none.
func (d *Dispatcher) queue(node string, m *api.EngineMessage) *session {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.sessions[node]
	if s == nil {
		return nil
	}
	if query := m.GetAsk().GetAddress(); query != nil {
		d.subscribeToProbed(s, query.Service)
	}
	if request := m.GetLogs(); request != nil {
		s.tasks = append(s.tasks, request.TaskIds...) // to send their logs, it first needs their assignments
	}
	s.queue = append(s.queue, m)
	s.news.Set()
	return s
}

// subscribeToProbed gives a node the rows of a service's stack for the rest of its session. It needs them to answer a
// query for the address of shop/web, even if it runs no task of shop. d.mu is held.
func (d *Dispatcher) subscribeToProbed(s *session, service string) {
	stack, _ := spec.SplitServiceID(service)
	if stack != "" && !slices.Contains(s.probedStacks, stack) {
		s.probedStacks = append(s.probedStacks, stack)
		d.requestFullTable(s) // this also holds the query back until the rows are queued
	}
}

// nodeName returns a node's name, or its id if the node is unknown.
func (d *Dispatcher) nodeName(node string) string {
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
