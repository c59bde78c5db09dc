package dispatch

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/state"
	"orch/internal/wake"
)

const (
	// perSession is about how much of the leader's time it takes to send a session a change, and to read its response.
	perSession = 300 * time.Microsecond
	// maxPause is the longest pause between two rounds.
	maxPause = 2 * time.Second
)

// Opener decrypts a secret's value.
type Opener func(name string, sealed []byte) ([]byte, error)

// Dispatcher implements api.AgentService on the leader. Its methods may be called concurrently.
type Dispatcher struct {
	Store loop.Store
	Open  Opener
	// Repository returns the repository of a subject on a backup target.
	Repository func(t *api.BackupTarget, subject string) (*api.BackupRepository, error)
	// Membership, if set, returns the membership to send to a node.
	Membership func(v state.View, node string) *api.Membership
	// Serves, if set, reports whether sessions reach the dispatcher yet.
	Serves func() bool
	// Predecessor, if set, returns the node of the previous leader, and when this engine last heard from it.
	Predecessor func() (node string, heard time.Time)
	Logger      *slog.Logger

	mu            sync.Mutex
	sessions      map[string]*session  // by node id
	lastSeen      map[string]time.Time // time of the last message, by node id
	openHellos    map[string]int       // how many hellos are being answered, by node id
	leading       bool                 // Run is running
	reports       batch                // statuses of tasks on their way into the log
	volumeReports volumeReports
	backupReports backupReports
	wakes         wakes
	logs          subscriptions
	commands      pending[*api.ExecResult]
	asks          pending[*api.Answer]
	progress      progress   // how far nodes have applied the endpoint table
	unreported    unreported // the tasks whose stored statuses may be outdated
	// For the next round:
	resubscribe map[string]bool // nodes whose sessions have started or ended, or need a full table
	newLiveness []nodeLiveness  // of all nodes; nil if it hasn't changed
	wakeRound   wake.Signal     // starts a round without a change of the state

	wakeControlLoop wake.Signal // the result of Followed may have changed
	wakeSupervisor  wake.Signal // rows of nodes have changed
}

// Run serves sessions until ctx ends. Only the leader may run it.
func (d *Dispatcher) Run(ctx context.Context, r *loop.Run) error {
	r.Watch()
	f := d.start() // after Watch, so that no change is missed
	defer d.stop()
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { d.reports.run(ctx, d.Store) })
	work.Go(func() { d.volumeReports.run(ctx, d.Store, d.Logger) })
	work.Go(func() { d.backupReports.run(ctx, d.Store, d.Logger) })
	work.Go(func() { d.wakes.run(ctx, d.Store, d.Logger) })
	work.Go(func() { d.supervise(ctx) })
	// A round (round.go) starts when the state changes or d.wakeRound is set, but not before wait.Rest has passed.
	wait := loop.Wait{Or: d.wakeRound.C()}
	for {
		news, ok := r.Wait(ctx, wait)
		if !ok {
			return nil
		}
		// After a change that went to many nodes, the next ones are collected, so that they share a message.
		woken := d.round(f, news)
		wait.Rest = min(time.Duration(woken)*perSession, maxPause)
	}
}

// start accepts sessions, and returns the feed, which makes their updates of the endpoint table.
func (d *Dispatcher) start() *feed {
	d.reports.beginTerm()
	v := d.Store.View()
	d.mu.Lock()
	d.leading = true
	d.sessions = map[string]*session{}
	d.lastSeen = map[string]time.Time{}
	d.resubscribe = map[string]bool{}
	d.newLiveness = nil
	d.progress = progress{epoch: v.Index(), nodesToCheck: map[string]bool{}}
	// Until a node connects, this leader knows neither how its tasks are nor which table it has.
	for _, n := range v.Nodes() {
		d.unreported.setAll(n.Id)
		d.progress.nodesToCheck[n.Id] = true
		d.newLiveness = append(d.newLiveness, nodeLiveness{Node: n, suspect: n.Status != api.NodeUp})
	}
	d.mu.Unlock()
	return newFeed(builder{v, d.Open, d.Logger})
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
