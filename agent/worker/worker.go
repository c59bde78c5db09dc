package worker

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"

	"orch/agent/backup/freeze"
	"orch/agent/health"
	"orch/agent/logs/logarchive"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/locks"
	"orch/internal/wake"
)

// LocalTask is the state of a task as observed by its own node.
type LocalTask struct {
	Address   string
	Ready     bool
	Slow      bool   // as in TaskStatus
	Namespace string // path of its network namespace; empty: that of the host
	Roles     []string
}

// Checks runs a health check on a task until ctx ends, and reports each change of
// its result.
type Checks func(ctx context.Context, check *api.HealthCheck, address string,
	exec func(ctx context.Context, argv []string) (int, string, error), report func(Health))

// Health is the result of a health check.
type Health struct {
	Healthy bool
	GivenUp bool   // it has failed as many times in a row as the check allows
	Slow    bool   // it fails only by timing out
	Reason  string // of the latest failure
	Warning health.Warning
}

// Config is the configuration of a worker. Fields that say "if set" are optional.
type Config struct {
	Cluster  string
	Runtimes []Runtime
	Checks   Checks
	// Archive, if set, keeps the logs of ended tasks.
	Archive *logarchive.Archive
	// DeadlineDir, if set, keeps the deadlines of jobs' tasks, so that the next agent enforces them without an engine.
	DeadlineDir string
	// Volumes, if set, decides whether tasks with mounts may be prepared and started. Without it, no volume is deleted.
	Volumes Volumes
	// Watchdog, if set, thaws tasks even if this process dies or is stopped while they are frozen.
	Watchdog *freeze.Watchdog
	// Local, if set, is called with the state of this node's tasks, by id: at the
	// start and after each change.
	Local func(map[string]LocalTask)
	// ServiceAddress returns the address at which processes of this node reach a port of a service.
	ServiceAddress func(service string, port uint32) (address string, ok bool)
	// FreePorts, if set, is called before a task starts that listens on ports of the host.
	FreePorts func(context.Context, []*api.HostPort)
	// Listeners, if set, returns the listening TCP sockets in the network namespace of a task.
	Listeners func(task.Processes) map[string]netip.AddrPort
	// AccessLog, if set, passes the requests that routes took on this node to emit. of is the id of a stack or a
	// service.
	AccessLog func(ctx context.Context, of string, opt task.LogOptions, emit func(task.Line) error) error
	Logger    *slog.Logger
}

// Worker runs the tasks of one node.
type Worker struct {
	Config
	runtimes     map[string]Runtime
	inner        *Worker    // runs the sidecars of the tasks; nil in that worker itself
	gate         *gate      // shared with inner
	archiving    *locks.Set // by runtime; shared with inner
	syncing      *locks.Set // by stack; likewise
	freezer      *freeze.Freezer
	reports      wake.Signal // there are statuses to report
	localChanges wake.Signal // localTasks may have changed
	doubts       wake.Signal // see Doubts

	mu         sync.Mutex
	ctx        context.Context // of Run; nil before
	work       sync.WaitGroup
	facts      []*api.RuntimeFacts          // the latest result of Facts
	outages    map[string]*api.RuntimeFacts // why runtimes are unusable, by name, as of the latest call of Facts
	actors     map[string]*actor
	successors map[string]*api.Assignment // waiting until an earlier task with the same id is removed
	changed    map[string]bool            // task ids with an unreported status
	keptStacks map[string]bool            // see Keep
	isSynced   bool                       // it has had all its assignments once, so it can tell strays
	pruning    int                        // number of sweeps and prunes in progress
	listed     map[string]chan struct{}   // by runtime; closed once the newest sweep has listed its tasks
	found      map[string][]task.Observed // by runtime; from the last sweep that could list its tasks
	strays     map[string]Runtime         // running tasks that aren't assigned, by id, until a sweep has stopped them
}

// New returns a worker, which Run starts.
func New(c Config) *Worker {
	if c.Archive == nil {
		c.Archive = logarchive.Open(logarchive.Config{})
	}
	w := newWorker(c)
	inner := c
	inner.Local = func(map[string]LocalTask) { w.notifyOfSidecars() }
	inner.DeadlineDir = ""
	w.inner = newWorker(inner)
	w.gate = newGate()
	w.freezer = newFreezer(c)
	w.archiving = &locks.Set{}
	w.syncing = &locks.Set{}
	w.inner.gate = w.gate
	w.inner.archiving = w.archiving
	w.inner.syncing = w.syncing
	// Tasks and sidecars wait for the same turns to start. For removals, each worker has its own.
	for name, r := range w.inner.runtimes {
		r.(*timed).starts = w.runtimes[name].(*timed).starts
	}
	return w
}

// isInner reports whether this is the worker that runs the sidecars of another worker's tasks.
func (w *Worker) isInner() bool { return w.inner == nil }

func newWorker(c Config) *Worker {
	w := &Worker{
		Config: c, runtimes: map[string]Runtime{},
		actors: map[string]*actor{}, successors: map[string]*api.Assignment{}, changed: map[string]bool{},
		listed: map[string]chan struct{}{}, strays: map[string]Runtime{}, outages: map[string]*api.RuntimeFacts{},
		found: map[string][]task.Observed{},
	}
	for _, r := range c.Runtimes {
		w.runtimes[r.Name()] = &timed{
			Runtime: r, starts: newTurns(), removals: newTurns(), calls: map[string]*api.RuntimeCalls{},
		}
	}
	return w
}

// Run runs the worker until ctx ends. Its tasks keep running after that, and a later
// worker adopts them.
func (w *Worker) Run(ctx context.Context) error {
	w.mu.Lock()
	w.ctx = ctx
	if w.freezer != nil {
		w.work.Go(func() { w.freezer.Run(ctx) })
	}
	w.resumeDeadlines(ctx)
	for _, a := range w.actors {
		w.launch(a)
	}
	w.sweep(nil) // the assignments may have arrived before Run
	w.mu.Unlock()
	if w.inner != nil {
		w.work.Go(func() { _ = w.inner.Run(ctx) })
	}
	if w.Local != nil {
		w.work.Go(func() { w.localChanges.Each(ctx, func() { w.Local(w.localTasks()) }) })
	}
	<-ctx.Done()
	w.mu.Lock()
	w.ctx = nil // so that Assign starts no goroutine during the wait below
	w.mu.Unlock()
	w.work.Wait()
	return ctx.Err()
}

// launch starts an actor's goroutine; w.mu is held.
func (w *Worker) launch(a *actor) {
	ctx := w.ctx
	if ctx == nil || a.launched {
		return
	}
	a.launched = true
	w.work.Go(func() {
		a.run(ctx)
		w.mu.Lock()
		defer w.mu.Unlock()
		a.launched = false
		if a.forgotten && w.actors[a.t.ID] == a {
			delete(w.actors, a.t.ID)
			if as := w.successors[a.t.ID]; as != nil {
				delete(w.successors, a.t.ID)
				w.add(as)
			}
			w.prune(ctx)
		}
	})
}

// Changed returns a channel that receives a value when Statuses has new ones.
func (w *Worker) Changed() <-chan struct{} { return w.reports.C() }

// Statuses returns the statuses that changed since the last call.
func (w *Worker) Statuses() []*api.TaskStatus {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []*api.TaskStatus
	for id := range w.changed {
		if a := w.actors[id]; a != nil {
			if s := a.report(); s != nil {
				all = append(all, s)
			}
		}
	}
	clear(w.changed)
	return all
}

// All returns all statuses, for the hello of a new session.
func (w *Worker) All() []*api.TaskStatus {
	w.mu.Lock()
	for id := range w.actors {
		w.changed[id] = true
	}
	w.mu.Unlock()
	return w.Statuses()
}

// IsEmpty reports whether this node has no tasks, keeps nothing for later ones, and has finished a sweep and its
// cleanup.
func (w *Worker) IsEmpty() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.actors) == 0 && len(w.keptStacks) == 0 && w.hasPruned()
}

// Facts returns the facts of all runtimes. The tasks of one that is unusable are reported without it, until a later
// call finds it usable again.
func (w *Worker) Facts(running context.Context) []*api.RuntimeFacts {
	ctx, cancel := context.WithTimeout(running, factsTimeout)
	defer cancel()
	all := make([]*api.RuntimeFacts, len(w.Runtimes))
	var wg sync.WaitGroup
	for i, r := range w.Runtimes {
		wg.Go(func() { all[i] = r.Facts(ctx) })
	}
	wg.Wait()
	setLegacyFeatures(all)
	if running.Err() == nil { // an agent that ends has learned nothing about its runtimes
		w.setOutages(all)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.facts = all
	return all
}
