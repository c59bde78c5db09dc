// Package agent connects the parts of a node's agent: runtimes, worker, data
// plane and the session with the engine. The decisions are in those packages.
package agent

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"orch/agent/backup"
	"orch/agent/backup/scratch"
	"orch/agent/dataplane"
	"orch/agent/dataplane/endpoints"
	"orch/agent/health"
	"orch/agent/history"
	"orch/agent/image"
	"orch/agent/image/clean"
	"orch/agent/logs/logarchive"
	"orch/agent/runtime/docker"
	"orch/agent/runtime/process"
	"orch/agent/runtime/taskfiles"
	"orch/agent/session"
	"orch/agent/session/engines"
	"orch/agent/space"
	"orch/agent/task"
	"orch/agent/tunnel"
	"orch/agent/usage"
	"orch/agent/volume"
	"orch/agent/volume/transfer"
	"orch/agent/worker"
	"orch/engine/api"
	"orch/internal/restic"
	"orch/internal/wake"
)

// Config is the configuration of an agent.
type Config struct {
	NodeID         string
	Name           string          // of the node
	Cluster        string          // id
	Dir            string          // data folder
	Address        string          // at which other hosts reach this one until Move, without a port
	Engines        func() []string // host:port of the known engines
	TLS            *tls.Config
	Peers          *dataplane.Peers // nil: other nodes can't reach the tasks here
	Version        string
	LogDir         string  // of the log archive
	LogArchiveSize *uint64 // as in the last Membership
	HistoryDir     string  // of the history of usage
	// Trust, if set, adds the node's CA state to the facts. Trusts receives a
	// value whenever that state changes.
	Trust  func(*api.NodeFacts)
	Trusts <-chan struct{}
	// Membership and Refused are passed to the session, see session.Config.
	Membership func(*api.Membership)
	Refused    func(reason string)
	Logger     *slog.Logger
}

// Agent runs a node's tasks.
type Agent struct {
	cfg       Config
	engines   *engines.Set
	worker    *worker.Worker
	docker    *docker.Runtime
	images    *image.Background
	cleaner   *clean.Cleaner
	archive   *logarchive.Archive
	process   *process.Runtime
	volumes   *volume.Keeper
	transfers *transfer.Node
	backups   *backup.Node
	scratch   *scratch.Runner
	plane     *dataplane.Plane
	tunnels   *tunnel.Node
	usage     *usage.Reader
	cpu       *usage.Reader // of the tasks with autoscale; a Reader forgets the tasks that it isn't given
	lastHour  usage.Recorder
	history   *history.Store
	space     *space.Meter
	restic    restic.Installation

	keeping   sync.Mutex // guards isEvicted, so that no call of keep undoes an eviction
	isEvicted bool
	evict     wake.Signal   // ends the session
	detached  chan struct{} // closed when the session has ended for good

	factsChanged wake.Signal // the facts may have changed
	connected    atomic.Bool // it has a session

	mu        sync.Mutex          // never held during a call to a runtime
	runtimes  []*api.RuntimeFacts // results of the latest queries
	symptoms  []*api.Symptom
	shortages []*api.Shortage
	disks     []*api.DiskPoint // at the last sample
	limits    []*api.Limit     // the host's limits that it is close to
}

// New returns an agent, which Run starts.
func New(cfg Config) (*Agent, error) {
	a := &Agent{cfg: cfg, engines: engines.New(cfg.TLS, cfg.Engines), detached: make(chan struct{})}
	a.plane = dataplane.New(dataplane.Config{
		NodeID: cfg.NodeID, Name: cfg.Name, Cluster: cfg.Cluster, Dir: cfg.Dir, Address: cfg.Address, Peers: cfg.Peers,
		RemoteDocker: !docker.IsLocal(), Changed: a.factsChanged.Set, Logger: cfg.Logger,
	})
	dockerConfig := docker.Config{
		Cluster: cfg.Cluster, Node: cfg.Name, DataDir: cfg.Dir, Engines: a.engines, Logger: cfg.Logger,
	}
	dockerConfig.Ledger = clean.Open(filepath.Join(cfg.Dir, "images.json"), cfg.Logger)
	a.cleaner = &clean.Cleaner{Ledger: dockerConfig.Ledger, Kept: a.keptImages, Logger: cfg.Logger}
	dockerConfig.MakeRoom = a.cleaner.MakeRoom
	dockerConfig.IsOnLocalDisk = space.IsOnLocalDisk
	if n := a.plane.Networks(); n != nil { // a nil pointer would make an interface that isn't nil
		dockerConfig.Plane = n
	}
	if err := taskfiles.AllowExec(cfg.Cluster); err != nil { // most tasks don't need it, so the agent still starts
		cfg.Logger.Warn("tasks may be unable to execute their secrets and configs", "error", err)
	}
	var err error
	if a.docker, err = docker.New(dockerConfig); err != nil {
		return nil, err
	}
	a.images = image.NewBackground(image.BackgroundConfig{
		Engines: a.engines, Runtime: a.docker, Dir: cfg.Dir, Logger: cfg.Logger,
	})
	if a.process, err = newProcessRuntime(cfg); err != nil {
		return nil, err
	}
	a.volumes = volume.New(volume.Config{
		NodeID: cfg.NodeID, Runtimes: []volume.Runtime{a.process, a.docker}, Usable: a.isUsable, Logger: cfg.Logger,
		BeforePurge: func(ctx context.Context, index uint64) bool {
			return a.transfers.Await(ctx, index) && a.backups.Await(ctx)
		},
		File:            filepath.Join(cfg.Dir, "replaced-volumes.json"),
		ReadFoldersFile: filepath.Join(cfg.Dir, "read-folders.json"),
		Running:         func() []*task.Task { return a.worker.Running() }, // the worker is created below
	})
	a.archive = logarchive.Open(logarchive.Config{
		Dir: cfg.LogDir, Size: archiveSize(cfg.LogArchiveSize), Logger: cfg.Logger,
	})
	a.worker = worker.New(worker.Config{
		Cluster: cfg.Cluster, Runtimes: []worker.Runtime{a.docker, a.process}, Checks: checks, Volumes: a.volumes,
		Local: a.local, ServiceAddress: a.plane.Inside, AccessLog: a.plane.AccessLog, Logger: cfg.Logger,
		FreePorts: a.plane.FreePorts,
		Listeners: func(p task.Processes) map[string]netip.AddrPort { return a.usage.Listeners(p) },
		Watchdog:  newWatchdog(cfg), Archive: a.archive, DeadlineDir: filepath.Join(cfg.Dir, "deadlines"),
	})
	a.cleaner.Docker = a.docker
	a.cleaner.Tasks = a.worker
	a.plane.Autoscaled = a.keep
	a.plane.NATBridge = a.docker.NATBridge
	a.transfers = transfer.New(transfer.Config{
		NodeID: cfg.NodeID, Dir: filepath.Join(cfg.Dir, "transfer"), Keeper: a.volumes, Running: a.worker.Running,
		Dial: a.plane.DialBulk, Logger: cfg.Logger,
	})
	a.scratch = scratch.New(scratch.Config{
		Cluster: cfg.Cluster, Dir: filepath.Join(cfg.Dir, "scratch"), Runtimes: []scratch.Runtime{a.docker, a.process},
		Logger: cfg.Logger,
	})
	a.backups = backup.New(backup.Config{
		NodeID: cfg.NodeID, Dir: filepath.Join(cfg.Dir, "backup"), Keeper: a.volumes, Worker: a.worker,
		Scratch: a.scratch, Logger: cfg.Logger,
	})
	a.tunnels = &tunnel.Node{Tasks: a.worker, Volumes: a.transfers, TLS: cfg.TLS}
	a.history = history.Open(history.Config{Dir: cfg.HistoryDir, Logger: cfg.Logger})
	a.shortages = a.loadShortages()
	a.space = space.New(space.Config{
		Dir: cfg.Dir, Runtimes: []space.Runtime{a.docker, a.process}, Logger: cfg.Logger,
		VolumeFolder: a.docker.VolumeFolder,
	})
	if a.usage, err = usage.New(); err != nil {
		return nil, err
	}
	a.cpu, err = usage.New()
	return a, err
}

// Run runs the agent until ctx ends. Its tasks keep running after that.
func (a *Agent) Run(ctx context.Context) error {
	var work sync.WaitGroup
	defer a.endProxy()
	defer work.Wait()
	up := make(chan struct{})
	// Frozen tasks serve nothing, so they are thawed without waiting for the proxy.
	work.Go(func() { a.worker.ThawLeftovers(ctx) })
	work.Go(func() { a.plane.Run(ctx, up) })
	<-up // no task starts before its ports can be published
	work.Go(func() { a.worker.Run(ctx) })
	work.Go(func() { a.volumes.Run(ctx) })
	work.Go(func() { a.transfers.Run(ctx) })
	work.Go(func() { a.backups.Run(ctx) })
	work.Go(func() { a.scratch.Run(ctx) })
	work.Go(func() { a.plane.ServeBulk(ctx, a.transfers.Serve) })
	work.Go(func() { a.images.Run(ctx) })
	work.Go(func() { a.tunnels.Run(ctx) })
	work.Go(func() { a.cleaner.Run(ctx) })
	work.Go(func() { a.archive.Run(ctx) })
	runtimesKnown, resticKnown := make(chan struct{}), make(chan struct{})
	work.Go(func() { a.pollRuntimes(ctx, runtimesKnown) })
	work.Go(func() { a.pollRestic(ctx, resticKnown) })
	work.Go(func() { a.renewCredentials(ctx) })
	work.Go(func() { a.recordUsage(ctx) })
	go a.space.Run(ctx) // it only reads, and a disk that hangs must not keep the agent from stopping
	work.Go(func() { a.watchSymptoms(ctx) })
	awaitFirst(ctx, runtimesKnown, resticKnown)
	facts := session.NewFacts(a.facts())
	work.Go(func() { a.factsChanged.Each(ctx, func() { facts.Set(a.facts()) }) })
	attached, detach := context.WithCancel(ctx)
	defer detach()
	work.Go(func() { a.evict.Each(attached, detach) })
	a.runSession(attached, facts)
	close(a.detached)
	<-ctx.Done() // after an eviction, the worker still has to remove the tasks
	return ctx.Err()
}

// runSession keeps the agent connected to the leader until ctx ends.
func (a *Agent) runSession(ctx context.Context, facts *session.Facts) {
	transport := &http.Transport{
		TLSClientConfig: a.cfg.TLS, ForceAttemptHTTP2: true,
		DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext,
		// When an engine's host dies, nothing else closes the connection.
		HTTP2: &http.HTTP2Config{SendPingTimeout: api.PingAfter, PingTimeout: 2 * time.Second},
	}
	_ = session.Run(ctx, session.Config{ // it only fails when the context ends
		NodeID: a.cfg.NodeID, Name: a.cfg.Name, Client: &http.Client{Transport: transport}, Engines: a.cfg.Engines,
		Worker: a.worker, Network: a.plane, Volumes: a.volumes, Backups: a.backups, Answer: a.answer,
		Requests: a.plane, Facts: facts, Observed: a.plane.Observed,
		Membership: a.membership, Refused: a.cfg.Refused, Logger: a.cfg.Logger,
		Connected: func(isConnected bool) {
			a.connected.Store(isConnected)
			a.plane.SetConnected(isConnected)
		},
	})
}

// membership applies what the leader says about this node.
func (a *Agent) membership(m *api.Membership) {
	a.archive.Resize(archiveSize(m.LogArchiveSize))
	if a.cfg.Membership != nil {
		a.cfg.Membership(m)
	}
}

func archiveSize(set *uint64) uint64 {
	if set == nil {
		return api.DefaultLogArchiveSize
	}
	return *set
}

// keptImages asks the leader which images this node must not remove.
func (a *Agent) keptImages(ctx context.Context) (kept *api.ListKeptImagesResponse, err error) {
	err = a.engines.Call(ctx, func(ctx context.Context, c engines.Client) error {
		r, err := c.ListKeptImages(ctx, connect.NewRequest(&api.ListKeptImagesRequest{}))
		if err == nil {
			kept = r.Msg
		}
		return err
	})
	return kept, err
}

// Move replaces the address at which other hosts reach this one.
func (a *Agent) Move(to dataplane.Address) { a.plane.Move(to) }

// Connected reports whether the agent is connected to the leader.
func (a *Agent) Connected() bool { return a.connected.Load() }

// dialTimeout is the timeout of a connection attempt to an engine.
const dialTimeout = time.Second

// Bare reports whether this node has no tasks, no resources of earlier ones, and no service that it may wake.
func (a *Agent) Bare() bool { return a.worker.IsEmpty() }

// Evict ends the session for good, and starts to stop and remove all tasks. With a session, the engine would assign
// new ones, and take the others for running.
func (a *Agent) Evict(ctx context.Context) {
	a.evict.Set()
	select {
	case <-a.detached:
	case <-ctx.Done():
	}
	a.keeping.Lock()
	defer a.keeping.Unlock()
	a.isEvicted = true
	a.archive.Resize(0)
	a.history.Close()
	a.worker.Keep(nil)
	a.worker.Assign(&api.Assignments{Full: true})
}

// keep keeps the networks of some stacks for their next tasks, unless the node is leaving.
func (a *Agent) keep(stacks map[string]bool) {
	a.keeping.Lock()
	defer a.keeping.Unlock()
	if !a.isEvicted {
		a.worker.Keep(stacks)
	}
}

// proxyStopTimeout is how long the proxy may take to stop.
const proxyStopTimeout = 5 * time.Second

// endProxy stops the proxy if this host has neither peers nor tasks.
func (a *Agent) endProxy() {
	if a.cfg.Peers != nil {
		return // its ports also lead to the tasks of other nodes
	}
	// Without an endpoint table, the agent can't tell what the proxy still serves.
	if !a.plane.Known() || !a.Bare() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), proxyStopTimeout)
	defer cancel()
	if err := a.plane.End(ctx); err != nil {
		a.cfg.Logger.Warn("cannot stop the proxy of the published ports; it is still running", "error", err)
	}
}

// checks runs agent/health's checks for the worker.
func checks(
	ctx context.Context, c *api.HealthCheck, address string,
	exec func(context.Context, []string) (int, string, error), report func(worker.Health),
) {
	target := health.Target{Address: address, Exec: exec}
	probe := func(ctx context.Context) (health.Warning, error) { return health.Probe(ctx, c, target) }
	_ = health.Run(ctx, c, probe, func(r health.Result) { // its only error is that of ctx
		report(worker.Health{
			Healthy: r.Healthy, GivenUp: health.Unhealthy(c, r), Slow: r.Slow, Reason: r.Error, Warning: r.Warning,
		})
	})
}

// local passes the state of this node's tasks to the data plane, so that a task
// which isn't ready gets no new connections, with or without an engine.
func (a *Agent) local(tasks map[string]worker.LocalTask) {
	all := make(map[string]endpoints.Local, len(tasks))
	for id, t := range tasks {
		all[id] = endpoints.Local(t)
	}
	a.plane.Local(all)
}
