// Package backup does a node's part of the runs of backups: it makes, restores, verifies and forgets them.
//
// It is level-triggered by the node's orders. It does each step of each run once, and ends the work that the orders no
// longer have. A result is saved before it is reported, so a restarted agent reports it again, while unfinished work
// starts over. DESIGN.md has the reasons.
//
// A row is the engine's record of a volume or a backup. `before` and `after` are the user's commands around a backup.
// A loader is a temporary task of a service, into which a dump is loaded.
package backup

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"orch/agent/backup/localcopy"
	"orch/agent/backup/scratch"
	"orch/agent/volume"
	"orch/agent/volume/follow"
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
	do      stepFunc        // Node.work, except in tests of the steps
	turns   chan struct{}   // has a value for each step that has its turn
	life    context.Context // of Run
	copies  *localcopy.Store
	volumes locks.Set   // by the key of a row, during a step of its backup or its command `after`
	overdue wake.Signal // a command `after` may be due
	ordered wake.Signal // orders have arrived
	changed wake.Signal // the result of Report may have changed
	loop    *follow.Loop[api.BackupOrders, *step]

	mu        sync.Mutex
	orders    *api.BackupOrders      // nil: none have arrived
	leftovers bool                   // an earlier agent has left files of runs
	copied    map[string]*api.Volume // whose local copies are in use, by key
}

// New returns a node's part of runs, which Run starts.
func New(cfg Config) *Node {
	n := &Node{cfg: cfg, turns: make(chan struct{}, maxConcurrentRuns)}
	n.loop = follow.New(follow.Config[api.BackupOrders, *step]{
		Orders: n.newestOrders, Steps: stepsOf, Do: n.doStep, Tidy: n.tidy,
	})
	n.copied = map[string]*api.Volume{}
	n.copies = &localcopy.Store{
		Dir: filepath.Join(cfg.Dir, copiesFolder), NodeID: cfg.NodeID, Orders: cfg.Keeper.Orders, Logger: cfg.Logger,
	}
	n.do = n.work
	n.leftovers = len(n.runFolders())+len(n.allDue()) > 0
	return n
}

// Why work is canceled.
var (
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
	work.Go(func() { n.copies.Run(ctx) })
	work.Go(func() { n.runOverdue(ctx) })
	n.loop.Run(ctx)
}

// Follow replaces the orders. It doesn't block.
func (n *Node) Follow(orders *api.BackupOrders) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.orders, n.leftovers = orders, false
	n.ordered.Set()
}

func (n *Node) newestOrders() (*api.BackupOrders, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.orders, n.ordered.C()
}

// hasWork reports whether a run waits for its node.
func hasWork(run *api.BackupRun) bool {
	if !run.Open() || run.Step == api.BackupStop { // Stopping the writers is the engine's work.
		return false
	}
	return !run.Worked() && run.Work.GetError() == ""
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
		if w := s.result.Load(); w != nil {
			report.Work = append(report.Work, w)
		}
	}
	return report
}

// Progress returns how far the steps in progress have got.
func (n *Node) Progress() (all []*api.BackupWork) {
	for _, s := range n.sorted() {
		if s.result.Load() == nil {
			all = append(all, cmp.Or(s.retrying.Load(), s.progress.Load()))
		}
	}
	return all
}

// sorted returns the steps by their runs.
func (n *Node) sorted() (all []*step) {
	steps := n.loop.State().Steps
	for _, run := range slices.Sorted(maps.Keys(steps)) {
		all = append(all, steps[run].Step)
	}
	return all
}

// Await ends the work on volumes that the keeper is to purge, and returns once it has ended. It returns false if ctx
// ends first. Work that starts later doesn't find these volumes, see Node.source.
func (n *Node) Await(ctx context.Context) bool {
	orders, _ := n.cfg.Keeper.Orders()
	return n.loop.Await(ctx, func(now follow.State[api.BackupOrders, *step]) bool {
		ended := true
		for w := range now.Active {
			if isPurged(orders, n.cfg.NodeID, w.Step.order.Run) {
				w.Cancel(errPurged)
				ended = false
			}
		}
		return ended
	})
}
