package dispatch

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/ca"
	"orch/engine/state"
	"orch/engine/wake"
)

const (
	// perSession is about what a change costs a session, with the answer; mostPause the longest pause between changes.
	perSession = 300 * time.Microsecond
	mostPause  = time.Second
)

// Store is the part of the replicated state that sessions need.
type Store interface {
	Propose(context.Context, *api.Command) (state.Result, error)
	View() state.View
}

// Watcher reports changes of the state.
type Watcher interface {
	Wake() <-chan struct{}
	Take() (changes []state.Change, all bool)
	Stop()
}

// Opener decrypts a secret's value.
type Opener func(name string, sealed []byte) ([]byte, error)

// Dispatcher implements api.AgentService on the leader. Its methods may be called concurrently.
type Dispatcher struct {
	Store Store
	Watch func() Watcher
	Open  Opener
	// Membership, if set, returns the membership to send to a node.
	Membership func(v state.View, node string) *api.Membership
	Logger     *slog.Logger

	mu       sync.Mutex
	sessions map[string]*session  // by node id
	lastSeen map[string]time.Time // time of the last message, by node id
	leading  bool
	reports  batch
	logs     subscriptions
	commands pending[*api.ExecResult]
	asks     pending[*api.Answer]
	ring     ring
	nodes    nodes
	shared   shared
	news     wake.Signal // the result of Followed may have changed
}

// Run serves sessions until ctx ends. Only the leader may run it.
func (d *Dispatcher) Run(ctx context.Context) error {
	w := d.Watch()
	defer w.Stop()
	d.mu.Lock()
	d.sessions, d.lastSeen = map[string]*session{}, map[string]time.Time{}
	d.leading = true
	d.ring.reset(d.Store.View().Index()) // after Watch, so that no change is missed
	d.nodes, d.shared = nodes{}, shared{}
	d.mu.Unlock()
	defer d.stop()
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { d.reports.run(ctx, d.Store) })
	work.Go(func() { d.supervise(ctx) })
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.Wake():
			changes, all := w.Take()
			n := d.notify(changes, all)
			// Once all sessions have sent this, the next changes find them at the same epoch, and are encoded once.
			wake.Sleep(ctx, min(time.Duration(n)*perSession, mostPause))
		}
	}
}

func (d *Dispatcher) stop() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leading = false
	for _, s := range d.sessions {
		s.close()
	}
}

// membership returns the membership to send to a node, or nil.
func (d *Dispatcher) membership(node string) *api.Membership {
	if d.Membership == nil {
		return nil
	}
	return d.Membership(d.Store.View(), node)
}

// notify wakes the sessions of nodes whose tasks changed, and all sessions if the engines or the CA
// changed. It returns their number.
func (d *Dispatcher) notify(changes []state.Change, all bool) (woken int) {
	nodes := map[string]bool{} // that changed, or whose tasks did
	moved := map[string]bool{}
	everywhere := all
	for _, c := range changes {
		for _, delta := range c.Deltas {
			for _, row := range []any{delta.Before, delta.After} {
				switch row := row.(type) {
				case *api.Task:
					nodes[row.GetNodeId()] = true
				case *api.Node:
					nodes[row.GetId()], moved[row.GetId()] = true, true
					if after, ok := delta.After.(*api.Node); !ok || after == nil {
						d.endSession(row.GetId())
					}
				case *api.Cluster:
					everywhere = true
				}
			}
			everywhere = everywhere || engineMoved(delta)
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	turned := all
	for _, c := range changes {
		turned = d.ring.note(c) || turned
	}
	if all {
		d.ring.reset(d.Store.View().Index())
	}
	d.ring.trim(func() uint64 { epoch, _ := d.needed(); return epoch })
	for id, s := range d.sessions {
		s.stale = s.stale || everywhere || moved[id]
		s.tasks = s.tasks || everywhere || nodes[id]
		if everywhere || nodes[id] || turned && s.follows {
			s.news.Set()
			woken++
		}
	}
	if len(moved) > 0 {
		d.news.Set() // Followed no longer waits for a node that is down
	}
	return woken
}

// endSession closes the session of a removed node.
func (d *Dispatcher) endSession(node string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.sessions[node]; s != nil {
		s.close()
	}
}

// engineMoved reports whether a change affects the list of engines.
func engineMoved(d state.Delta) bool {
	before, _ := d.Before.(*api.Node)
	after, _ := d.After.(*api.Node)
	return engineAt(before) != engineAt(after)
}

// engineAt returns the address of a node's engine, or "" if the node isn't an engine.
func engineAt(n *api.Node) string {
	if n.GetRole() != string(ca.Engine) {
		return ""
	}
	return n.GetEngineAddress()
}
