// Package engine assembles an engine from the replicated state, the leader's loops, the sessions of
// agents, the certificates of nodes and the operators' API, behind one TLS port. It decides nothing
// itself. See DESIGN.md beside this file.
package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"orch/engine/api"
	"orch/engine/backup/target"
	"orch/engine/clusterapi"
	"orch/engine/control/rollout"
	"orch/engine/control/scale/scaleloop"
	"orch/engine/dispatch"
	"orch/engine/image"
	"orch/engine/membership"
	"orch/engine/membership/datadir"
	"orch/engine/membership/enroll"
	"orch/engine/membership/fitness"
	"orch/engine/monitor/event"
	"orch/engine/monitor/examiner"
	"orch/engine/monitor/metrics"
	"orch/engine/security/ca"
	"orch/engine/security/seal"
	"orch/engine/state"
	"orch/engine/store"
)

// Config of an engine.
type Config struct {
	Folder    *datadir.Folder // of a host that is an engine; its keys must be unlocked
	Wallet    *ca.Wallet      // with the host's certificate
	Listen    string          // host:port; "": a free port of 127.0.0.1
	Advertise string          // host:port where others reach it; "": the listener's address
	Evaluator clusterapi.Evaluator
	Strategy  rollout.Strategy // of rollouts
	Version   string
	Logger    *slog.Logger
	// Policies runs the policies of autoscale, and SuspectPolicies those that were slow or have failed. With workers of
	// their own, a policy that hangs holds up neither rollouts nor other policies. nil: Strategy.
	Policies, SuspectPolicies rollout.Strategy
	// Connected, if set, reports whether this host's agent is connected to the leader.
	Connected func() bool
	// Membership, if set, is called with this host's membership when it may have changed.
	Membership func(*api.Membership)
}

// Engine is a raft voter, or becoming one.
type Engine struct {
	Member *membership.Member

	cfg        Config
	id         string
	key        seal.Key // the cluster's data key, for secrets; the log has this host's own key (Keys.Disk)
	listener   net.Listener
	address    string
	layer      *store.Layer
	store      *store.Store
	server     *http.Server
	services   http.Handler    // all services, behind access control
	peers      *http.Transport // to other engines, for forwarded requests
	bulk       *http.Transport // to other engines, for layers
	images     *image.Service
	dispatcher *dispatch.Dispatcher
	scaling    *scaleloop.Loop
	history    *event.Ring
	examiner   *examiner.Loop
	timings    metrics.Timings
	serving    atomic.Bool // it leads and is ready to serve
	ready      chan struct{}
	readyOnce  sync.Once
}

// Open opens an engine in the data directory of a host that membership.Create, or a cluster, has made an engine. If
// the host has just joined, it gets the cluster's data key from the other engines and waits for that
// until ctx ends. The engine works while Run runs. The caller must call Close.
func Open(ctx context.Context, cfg Config) (*Engine, error) {
	keys, err := cfg.Folder.Keys()
	if err != nil {
		return nil, err
	}
	if keys.Log && !cfg.Folder.HasLog() {
		// This engine has had a log. With a new, empty one, it would have forgotten its votes and entries.
		return nil, store.Missing(cfg.Folder.Dir)
	}
	e := &Engine{cfg: cfg, id: cfg.Folder.ID, history: event.NewRing(), ready: make(chan struct{})}
	if err := e.open(ctx, keys); err != nil {
		e.Close()
		return nil, err
	}
	return e, nil
}

// listen opens the engine's port, and creates the transport for requests to other engines.
func (e *Engine) listen() (err error) {
	if e.listener, err = net.Listen("tcp", cmp.Or(e.cfg.Listen, "127.0.0.1:0")); err != nil {
		return fmt.Errorf("cannot listen: %w", err)
	}
	e.address = cmp.Or(e.cfg.Advertise, e.listener.Addr().String())
	e.peers = &http.Transport{
		IdleConnTimeout: time.Minute, // open connections are pinged every second
		TLSClientConfig: e.cfg.Wallet.Client(ca.ProtoHTTP), ForceAttemptHTTP2: true,
		DialContext: (&net.Dialer{Timeout: peerTimeout}).DialContext, TLSHandshakeTimeout: handshakeTimeout,
		HTTP2: &http.HTTP2Config{SendPingTimeout: peerTimeout, PingTimeout: peerTimeout},
	}
	return nil
}

// peerTimeout is the time limit for an answer by another engine's host.
const peerTimeout = time.Second

// handshakeTimeout is the time limit for a TLS handshake. It is longer, as a busy engine answers
// late.
const handshakeTimeout = 3 * time.Second

// advertised is an engine's address as a net.Addr for raft.
type advertised string

func (advertised) Network() string  { return "tcp" }
func (a advertised) String() string { return string(a) }

// open opens the engine's port and its log, and creates its parts. After an error, the caller must call Close.
func (e *Engine) open(ctx context.Context, keys datadir.Keys) (err error) {
	if err := e.listen(); err != nil {
		return err
	}
	if keys.Data == nil { // this host has just joined
		if err := membership.FetchKeys(ctx, e.cfg.Folder, e.cfg.Wallet, e.cfg.Logger); err != nil {
			return err
		}
		if keys, err = e.cfg.Folder.Keys(); err != nil {
			return err
		}
	}
	if e.key, err = seal.KeyOf(keys.Data); err != nil {
		return err
	}
	if err := e.openStore(keys); err != nil {
		return err
	}
	e.assemble()
	return nil
}

// openStore opens the raft log, and bootstraps it on the first engine of a new cluster.
func (e *Engine) openStore(keys datadir.Keys) (err error) {
	createsCluster := keys.Authority != nil // the first engine has the CA's key until that is in the log
	e.layer = store.NewLayer(advertised(e.address), e.cfg.Wallet.Client(ca.ProtoRaft))
	// With Replicated, other engines have a copy of the log, so even minor damage is reported. With Joins, a leader
	// fills an empty log.
	e.store, err = store.Open(store.Config{
		Dir: e.cfg.Folder.Dir, NodeID: e.id, Address: e.address, Layer: e.layer, Key: keys.Disk, Logger: e.cfg.Logger,
		Proposed: e.timings.Proposed, Replicated: len(e.cfg.Folder.OtherEngines()) > 0, Joins: !createsCluster,
	})
	if err != nil {
		return err
	}
	if !keys.Log { // from now on, Open takes a missing log for a lost one
		if err := e.cfg.Folder.UpdateKeys(func(k *datadir.Keys) { k.Log = true }); err != nil {
			return err
		}
	}
	if createsCluster {
		if err := e.store.Bootstrap(); err != nil {
			return fmt.Errorf("cannot create the cluster: %w", err)
		}
	}
	return nil
}

// assemble creates the parts that work on the store. Each one uses those before it.
func (e *Engine) assemble() {
	e.dispatcher = &dispatch.Dispatcher{
		Store: e.store, Open: e.key.Open, Membership: enroll.Membership, Serves: e.serving.Load,
		Predecessor: e.store.Predecessor, Logger: e.cfg.Logger,
		Repository: func(t *api.BackupTarget, subject string) (*api.BackupRepository, error) {
			return target.Repository(e.key, t, subject)
		},
	}
	e.scaling = e.autoscaler()
	e.openImages()
	e.Member = &membership.Member{
		ID: e.id, Address: e.address, Version: e.cfg.Version, Opened: time.Now(), Folder: e.cfg.Folder,
		Wallet: e.cfg.Wallet, Store: e.store, Logger: e.cfg.Logger, Serving: e.serving.Load,
		LacksImages: e.images.IsBehind, Note: e.history.Note, Ready: e.markReady, Changed: e.cfg.Membership,
		Clock: fitness.OpenClock(filepath.Join(e.cfg.Folder.Dir, datadir.Clock), e.cfg.Wallet.Leaf(), e.cfg.Logger),
	}
	e.Member.Enroll = e.enrollThrough(e.store)
	e.createServer()
}

// ID returns the node's id.
func (e *Engine) ID() string { return e.id }

// Address returns the address where others reach the engine, host:port.
func (e *Engine) Address() string { return e.address }

// Leads reports whether this engine leads and serves requests.
func (e *Engine) Leads() bool { return e.serving.Load() }

// Ready returns a channel that is closed once requests are answered: this engine leads or knows the
// leader.
func (e *Engine) Ready() <-chan struct{} { return e.ready }

// Run runs the engine until ctx ends, or until it finds its log damaged.
func (e *Engine) Run(ctx context.Context) error {
	var work sync.WaitGroup
	defer work.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	work.Go(func() {
		// ShareLink leaves room for raft's heartbeats on a slow link.
		if err := e.server.ServeTLS(store.ShareLink(e.listener), "", ""); !errors.Is(err, http.ErrServerClosed) {
			cancel(fmt.Errorf("cannot serve: %w", err))
		}
	})
	work.Go(func() { e.followState(ctx) })
	work.Go(func() { e.lead(ctx) })
	work.Go(func() { e.Member.Run(ctx) })
	work.Go(func() { e.images.Run(ctx) })
	select {
	case <-ctx.Done():
		e.Member.HandOver() // before the server closes, because raft's connections use its port
	case <-e.store.Damage().Done():
		cancel(context.Cause(e.store.Damage()))
	}
	e.server.Close()
	return context.Cause(ctx)
}

// followState records events, wakes the image store, and locks or unlocks this host's keys as the cluster requires.
// It doesn't change the keys while the log is being replayed, as the state is outdated until then.
func (e *Engine) followState(ctx context.Context) {
	w := e.store.Watch()
	defer w.Stop()
	e.Member.RecordFormat() // keeps an older orch off this data folder; the loop repeats it when the cluster changes
	clusterChanged := false // stays set until the log has been replayed
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.Wake():
			changes, missed := w.Take() // missed: changes were dropped, so any row may have changed
			e.history.Add(changes)
			if missed || hasChanged[*api.Image](changes) {
				e.images.Wake()
			}
			clusterChanged = clusterChanged || missed || hasChanged[*api.Cluster](changes)
			if clusterChanged && e.store.Replayed() {
				e.Member.Relock()
				e.Member.RecordFormat()
				clusterChanged = false
			}
		}
	}
}

// hasChanged reports whether a row of a type was stored or deleted.
func hasChanged[Row any](changes []state.Change) bool {
	for _, c := range changes {
		for _, d := range c.Deltas {
			_, isBefore := d.Before.(Row)
			_, isAfter := d.After.(Row)
			if isBefore || isAfter {
				return true
			}
		}
	}
	return false
}

// Close closes what Open opened. It must be called after Run has returned.
func (e *Engine) Close() error {
	var err error
	if e.store != nil {
		err = e.store.Close()
	}
	if e.layer != nil {
		e.layer.Close()
	}
	if e.listener != nil {
		e.listener.Close()
	}
	if e.peers != nil {
		e.peers.CloseIdleConnections()
	}
	if e.bulk != nil {
		e.bulk.CloseIdleConnections()
	}
	return err
}

// RaftSnapshot writes a Raft snapshot and shortens the log now. The engine also does so by itself.
func (e *Engine) RaftSnapshot() error { return e.store.Snapshot() }

// View returns the state as far as this engine has applied the log.
func (e *Engine) View() state.View { return e.store.View() }
