// Package backup does a node's part of the runs of backups: it makes, restores, verifies and forgets them.
//
// It is level-triggered by the node's orders. It does each step of each run once, and ends the work that the orders no
// longer have. A result is saved before it is reported, so a restarted agent reports it again, while unfinished work
// starts over. DESIGN.md has the reasons.
package backup

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	"orch/agent/backup/localcopy"
	"orch/agent/backup/scratch"
	"orch/agent/volume"
	"orch/agent/worker"
	"orch/engine/api"
	"orch/internal/locks"
	"orch/internal/wake"
)

// Config configures a Node.
type Config struct {
	NodeID  string
	Dir     string // for what must outlive a step or the agent
	Keeper  *volume.Keeper
	Worker  *worker.Worker
	Scratch *scratch.Runner
	Logger  *slog.Logger
}

// Node is a node's part of runs. Its methods are safe for concurrent use.
type Node struct {
	cfg     Config
	do      kind            // Node.work, except in tests of the steps
	turns   chan struct{}   // has a value for each step that has its turn
	life    context.Context // of Run
	copies  *localcopy.Store
	volumes locks.Set   // by the key of a row, during a step of its backup or its command `after`
	overdue wake.Signal // a command `after` may be due
	ordered wake.Signal // orders have arrived
	changed wake.Signal // the result of Report may have changed
	untidy  wake.Signal // files of runs that have ended may be left

	mu        sync.Mutex
	orders    *api.BackupOrders      // nil: none have arrived
	leftovers bool                   // an earlier agent has left files of runs
	steps     map[stepID]*step       // that the orders ask for
	active    map[*step]bool         // in progress, including those that were canceled and haven't returned yet
	copied    map[string]*api.Volume // whose local copies are in use, by key
}

// New returns a node's part of runs, which Run starts.
func New(cfg Config) *Node {
	n := &Node{
		cfg: cfg, turns: make(chan struct{}, maxConcurrentRuns), steps: map[stepID]*step{}, active: map[*step]bool{},
	}
	n.copied, n.copies = map[string]*api.Volume{}, &localcopy.Store{
		Dir: filepath.Join(cfg.Dir, copiesFolder), NodeID: cfg.NodeID, Orders: cfg.Keeper.Orders, Logger: cfg.Logger,
	}
	n.do, n.leftovers = n.work, len(n.runFolders())+len(n.allDue()) > 0
	return n
}

// Why work is canceled.
var (
	errStopped   = errors.New("the node's agent is stopping")
	errWithdrawn = errors.New("the run was canceled or has failed")
	errDeadline  = errors.New("it did not end before its deadline")
	errPurged    = errors.New("the volume is being purged")
)

// Run follows the orders until ctx ends, and then ends all work.
func (n *Node) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	n.life = ctx
	n.overdue.Set()
	work.Go(func() { n.tidy(ctx) })
	work.Go(func() { n.copies.Run(ctx) })
	work.Go(func() { n.runOverdue(ctx) })
	n.ordered.Each(ctx, func() { n.follow(ctx, &work) })
	n.mu.Lock()
	defer n.mu.Unlock()
	for s := range n.active {
		s.cancel(errStopped)
	}
}

// Follow replaces the orders. It doesn't block.
func (n *Node) Follow(orders *api.BackupOrders) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.orders, n.leftovers = orders, false
	n.ordered.Set()
}

// follow cancels what the orders don't ask for, and starts what they do.
func (n *Node) follow(ctx context.Context, work *sync.WaitGroup) {
	n.mu.Lock()
	defer n.mu.Unlock()
	wanted := map[stepID]*api.BackupOrder{}
	for _, o := range n.orders.GetOrders() {
		if hasWork(o.Run) {
			wanted[stepOf(o.Run)] = o
		}
	}
	for id, s := range n.steps {
		o := wanted[id]
		// A target that was replaced may be elsewhere now, or refuse the old credentials.
		if o == nil || s.result == nil && o.Repository != nil && !proto.Equal(o.Repository, s.order.Repository) {
			s.cancel(errWithdrawn)
			delete(n.steps, id)
		}
	}
	for id, o := range wanted {
		if n.steps[id] == nil {
			n.steps[id] = n.start(ctx, o, work)
		}
	}
	n.untidy.Set()
}

// hasWork reports whether a run waits for its node.
func hasWork(run *api.BackupRun) bool {
	return run.Open() && run.Step != api.BackupStop && !run.Worked() && run.Work.GetError() == ""
}

// Changed returns a channel that receives a value when Report may have changed.
func (n *Node) Changed() <-chan struct{} { return n.changed.C() }

// Report returns the results of the steps that the orders ask for, or nil if the node knows of no run. An engine
// answers the first report of a session with orders, so the node learns of runs that have ended while it was away.
func (n *Node) Report() *api.BackupReport {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.orders.GetOrders()) == 0 && !n.leftovers {
		return nil
	}
	report := &api.BackupReport{}
	for _, s := range n.sorted() {
		if s.result != nil {
			report.Work = append(report.Work, s.result)
		}
	}
	return report
}

// Progress returns how far the steps in progress have got.
func (n *Node) Progress() (all []*api.BackupWork) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.sorted() {
		if s.result == nil {
			all = append(all, s.progress)
		}
	}
	return all
}

// sorted returns the steps by their runs; n.mu is held.
func (n *Node) sorted() []*step {
	return slices.SortedFunc(maps.Values(n.steps), func(a, b *step) int {
		return strings.Compare(a.order.Run.Id, b.order.Run.Id)
	})
}

// Await ends the work on volumes that the keeper is to purge, and returns once it has ended. It returns false if ctx
// ends first. Work that starts later doesn't find these volumes, see Node.source.
func (n *Node) Await(ctx context.Context) bool {
	orders, _ := n.cfg.Keeper.Orders()
	var ending []*step
	n.mu.Lock()
	for s := range n.active {
		if isPurged(orders, n.cfg.NodeID, s.order.Run) {
			s.cancel(errPurged)
			ending = append(ending, s)
		}
	}
	n.mu.Unlock()
	for _, s := range ending {
		select {
		case <-s.done:
		case <-ctx.Done():
			return false
		}
	}
	return true
}
