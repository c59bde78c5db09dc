// Package daemon runs a host's part of its cluster: always an agent, and an
// engine while the host has that role. It renews the host's certificate, follows
// changes of its role, and serves a socket in the data folder.
package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"orch/agent"
	"orch/cmd/internal/render"
	"orch/cmd/internal/socket"
	"orch/engine"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/clusterapi"
	"orch/engine/control/rollout"
	"orch/engine/membership/datadir"
	"orch/engine/security/ca"
	"orch/internal/wake"
)

// Config of a daemon.
type Config struct {
	Dir       string // data folder
	NoAgent   bool   // it runs no tasks
	Version   string // of orch
	Evaluator clusterapi.Evaluator
	Strategy  Strategy
	Logger    *slog.Logger
	// Policies and SuspectPolicies are as in engine.Config.
	Policies, SuspectPolicies Strategy
}

// Strategy runs rollout strategies. It may cache some until Close.
type Strategy interface {
	rollout.Strategy
	Close() error
}

// Daemon is the process that makes a host a member of its cluster. All methods are
// safe for concurrent use.
type Daemon struct {
	cfg    Config
	folder *datadir.Folder
	log    *slog.Logger
	socket net.Listener
	server *http.Server
	wallet *ca.Wallet

	advertised advertised

	unlocked     chan struct{} // closed when the keys are unlocked
	renew        wake.Signal   // wakes keepCertificate
	trustChanged wake.Signal   // wakes the agent, which announces the trusted CAs
	noEngine     wake.Signal   // starts the agent without waiting for the engine, whose log is damaged
	ready        chan struct{} // closed when the engine or, on a worker, the agent runs
	readyOnce    sync.Once
	damaged      chan error  // see Damaged
	leftTasks    atomic.Bool // the host has left its cluster, and some tasks haven't stopped
	// leaveRequests is read-locked while a request to leave is served. The cluster may refuse the node's session before
	// it has answered that request, and the daemon must not end in between.
	leaveRequests sync.RWMutex

	mu        sync.Mutex
	cancel    context.CancelCauseFunc // ends Run
	role      chan struct{}           // closed and replaced when the role changes
	state     string                  // see api.HostStatus
	reason    string
	engine    *engine.Engine
	agent     *agent.Agent
	announced *api.Membership // the one that trustChanged was last sent for
}

// Open locks the data folder and listens on its socket. The caller must call Run
// and then Close.
func Open(cfg Config) (*Daemon, error) {
	f, err := datadir.Open(cfg.Dir)
	if err != nil {
		return nil, err
	}
	d := &Daemon{
		cfg: cfg, folder: f, log: cfg.Logger, state: api.HostStarting,
		unlocked: make(chan struct{}), ready: make(chan struct{}), role: make(chan struct{}),
		cancel: func(error) {}, damaged: make(chan error, 1),
	}
	if _, err := f.Keys(); err == nil {
		close(d.unlocked)
	} else {
		d.state, d.reason = api.HostLocked, err.Error()
	}
	if d.socket, err = socket.Listen(cfg.Dir); err != nil {
		f.Close()
		return nil, err
	}
	mux := http.NewServeMux()
	mux.Handle(apiconnect.NewHostServiceHandler(host{d}, apiconnect.Uncompressed()))
	mux.HandleFunc("/", d.serveCluster)
	d.server = &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second, Protocols: new(http.Protocols)}
	d.server.Protocols.SetHTTP1(true) // curl
	d.server.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = d.server.Serve(d.socket) }() // ends with Close
	return d, nil
}

// Folder returns the data folder, which the daemon has locked.
func (d *Daemon) Folder() *datadir.Folder { return d.folder }

// Ready returns a channel that is closed when the daemon serves requests.
func (d *Daemon) Ready() <-chan struct{} { return d.ready }

// HasNoTasks reports whether nothing of any task is left on this host.
func (d *Daemon) HasNoTasks() bool {
	a := d.currentAgent()
	return a != nil && a.Bare()
}

// currentEngine returns this host's engine, or nil while none runs.
func (d *Daemon) currentEngine() *engine.Engine {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.engine
}

// currentAgent returns this host's agent, or nil if it hasn't been started.
func (d *Daemon) currentAgent() *agent.Agent {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.agent
}

// Close stops serving and unlocks the folder. Run must have returned.
func (d *Daemon) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if d.server.Shutdown(ctx) != nil { // requests that follow logs don't end by themselves
		d.server.Close()
	}
	for _, s := range []Strategy{d.cfg.Strategy, d.cfg.Policies, d.cfg.SuspectPolicies} {
		if s == nil {
			continue
		}
		if err := s.Close(); err != nil {
			d.log.Warn("cannot stop the process of the strategies", "error", err)
		}
	}
	d.folder.Close()
}

// serveCluster serves the cluster's API on the socket.
func (d *Daemon) serveCluster(w http.ResponseWriter, r *http.Request) {
	d.mu.Lock()
	e := d.engine
	state, reason := d.state, d.reason
	d.mu.Unlock()
	if e != nil {
		w.Header().Set(socket.NodeHeader, d.folder.ID)
		e.Local("root@"+d.folder.Membership().GetName()).ServeHTTP(w, r)
		return
	}
	err := connect.NewError(connect.CodeUnavailable, errors.New("the engine is starting"))
	m := d.folder.Membership()
	switch {
	case state == api.HostLocked:
		err = connect.NewError(connect.CodeFailedPrecondition, datadir.ErrLocked)
	case reason != "":
		err = connect.NewError(connect.CodeUnavailable, errors.New(reason))
	case m != nil && m.Role != string(ca.Engine):
		err = connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf(
			"this host is a worker of cluster %q: connect to one of its engines (%s), or use a context",
			m.ClusterName, render.EngineNames(m.Engines)))
		err.Meta().Set(api.ReasonHeader, api.ReasonWorker)
	}
	_ = connect.NewErrorWriter().Write(w, r, err) // fails only if the client has disconnected
}

// setState sets the state and its reason, unless the host is leaving its cluster.
func (d *Daemon) setState(state, reason string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.state != api.HostLeaving {
		d.state, d.reason = state, reason
	}
}

// Run works until ctx ends, or until the host has left its cluster.
func (d *Daemon) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	d.mu.Lock()
	d.cancel = cancel
	d.mu.Unlock()
	select {
	case <-d.unlocked:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if d.folder.Membership() == nil {
		return errors.New("this host is in no cluster yet: `orch cluster init` creates one, `orch join` joins one")
	}
	wallet, err := ca.NewWallet(d.folder.Credentials())
	if err != nil {
		return fmt.Errorf("cannot use this host's certificate: %w", err)
	}
	d.mu.Lock() // the socket is served already
	d.wallet = wallet
	d.mu.Unlock()
	var work sync.WaitGroup
	defer work.Wait()
	part := func(run func(context.Context) error) {
		work.Go(func() {
			if err := run(ctx); err != nil && ctx.Err() == nil {
				cancel(err)
			}
		})
	}
	d.checkAddress() // before the engine reads the settings: the host may have booted with another address
	part(d.keepAddress)
	part(d.tellNodes)
	part(d.keepCertificate)
	part(d.restartOnMove(d.keepEngine))
	if !d.cfg.NoAgent {
		part(d.keepAgent)
	}
	<-ctx.Done()
	return context.Cause(ctx)
}
