// Package transfer does a node's part of the operations on volumes, and exports volumes.
//
// It is level-triggered by the node's orders. As the target of an operation, a node does the work of each step once for
// each row, and retries whatever a retry can help until the orders change. As the source, it serves the target what its
// own orders allow. Files are only touched by child processes, see Main.
package transfer

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/locks"
	"orch/internal/wake"
)

// Keeper has a node's orders and volumes, and reports its work. It is implemented by volume.Keeper.
type Keeper interface {
	Orders() (orders *api.VolumeOrders, replaced <-chan struct{})
	Folder(ctx context.Context, row *api.Volume, generation uint64) (string, error)
	Create(ctx context.Context, row *api.Volume) (folder string, created bool, err error)
	RemoveExternal(ctx context.Context, row *api.Volume) error
	Progress(*api.VolumeWork)
	Ended(*api.VolumeWork)
}

// Config configures a Node.
type Config struct {
	NodeID string
	Dir    string // for what must outlive a pass or the agent
	Keeper Keeper
	// Running returns the tasks whose programs run on this node.
	Running func() []*task.Task
	// Dial opens a connection that the other node passes to its Serve. ctx only bounds the opening.
	Dial   func(ctx context.Context, node string) (net.Conn, error)
	Logger *slog.Logger
}

// Node is a node's part of operations. Its methods are safe for concurrent use.
type Node struct {
	cfg      Config
	run      runner
	claiming locks.Set   // by the file of a claim
	untidy   wake.Signal // files of operations that have ended may be left

	mu      sync.Mutex
	orders  *api.VolumeOrders  // nil: none have arrived
	applied uint64             // index of the newest orders whose work has started
	ordered chan struct{}      // closed and replaced when orders arrive
	stopped bool               // Run has returned, or is about to
	active  map[*activity]bool // all that is in progress
	steps   map[stepID]*step   // that the orders ask of this node as a target
	served  map[request]*serving
}

// New returns a node's part of operations.
func New(cfg Config) *Node {
	return &Node{
		cfg: cfg, run: runProcess, ordered: make(chan struct{}),
		active: map[*activity]bool{}, steps: map[stepID]*step{}, served: map[request]*serving{},
	}
}

var errStopped = errors.New("the node's agent is stopping")

// Run follows the orders until ctx ends, and then ends all work.
func (n *Node) Run(ctx context.Context) {
	var tidying sync.WaitGroup
	defer tidying.Wait()
	tidying.Go(func() { n.tidy(ctx) })
	for ctx.Err() == nil {
		orders, replaced := n.cfg.Keeper.Orders()
		if orders != nil {
			n.follow(orders)
		}
		select {
		case <-ctx.Done():
		case <-replaced:
		}
	}
	n.mu.Lock()
	n.stopped = true
	all := slices.Collect(maps.Keys(n.active))
	n.mu.Unlock()
	for _, a := range all {
		a.cancel(errStopped)
	}
	for _, a := range all {
		<-a.done
	}
}

// Await returns once nothing touches a volume any more that the orders of a log entry, or newer ones, don't allow. It
// returns false if ctx ends first.
func (n *Node) Await(ctx context.Context, index uint64) bool {
	return n.await(ctx, func() bool { return n.applied >= index })
}

// follow stops what the orders don't ask for, and then starts what they do.
func (n *Node) follow(orders *api.VolumeOrders) {
	n.mu.Lock()
	n.orders = orders
	var stopping []*activity
	for a := range n.active {
		if err := a.allowed(orders); err != nil {
			a.cancel(err)
			if a.awaited {
				stopping = append(stopping, a)
			}
		}
	}
	maps.DeleteFunc(n.served, func(r request, _ *serving) bool { return r.step().rows(orders) == nil })
	maps.DeleteFunc(n.steps, func(id stepID, _ *step) bool { return id.rows(orders) == nil })
	n.mu.Unlock()
	for _, a := range stopping {
		<-a.done
	}
	n.mu.Lock()
	for _, id := range stepsOf(orders, n.cfg.NodeID) {
		if n.steps[id] == nil {
			n.start(id)
		}
	}
	n.applied = orders.GetIndex()
	close(n.ordered)
	n.ordered = make(chan struct{})
	n.mu.Unlock()
	n.untidy.Set()
}

// activity is work that only lasts while the orders allow it.
type activity struct {
	allowed func(*api.VolumeOrders) error
	awaited bool // its volume may only be purged or filled again after its end
	cancel  context.CancelCauseFunc
	done    chan struct{}
}

// begin registers an activity, unless the orders don't allow it. The returned context ends when they no longer do. The
// caller holds n.mu, and later calls end without it.
func (n *Node) begin(ctx context.Context, a *activity) (_ context.Context, end func(), err error) {
	if n.stopped {
		return nil, nil, errStopped
	}
	if err := a.allowed(n.orders); err != nil {
		return nil, nil, err
	}
	ctx, a.cancel = context.WithCancelCause(ctx)
	a.done = make(chan struct{})
	n.active[a] = true
	return ctx, func() {
		a.cancel(nil)
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.active, a)
		close(a.done)
	}, nil
}

// await calls ready, with n.mu held, now and after new orders, until it returns true. It returns false if ctx ends
// first.
func (n *Node) await(ctx context.Context, ready func() bool) bool {
	for {
		n.mu.Lock()
		ok, ordered := ready(), n.ordered
		n.mu.Unlock()
		if ok {
			return true
		}
		select {
		case <-ordered:
		case <-ctx.Done():
			return false
		}
	}
}
