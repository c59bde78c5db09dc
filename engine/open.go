package engine

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"time"

	"orch/engine/api"
	"orch/engine/backup/target"
	"orch/engine/dispatch"
	"orch/engine/image/tagcheck/tagloop"
	"orch/engine/membership"
	"orch/engine/membership/datadir"
	"orch/engine/membership/enroll"
	"orch/engine/membership/fitness"
	"orch/engine/monitor/event"
	"orch/engine/monitor/review/reviewloop"
	"orch/engine/security/ca"
	"orch/engine/security/seal"
	"orch/engine/store"
)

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
	e := &Engine{
		cfg: cfg, id: cfg.Folder.ID, history: event.NewRing(), ready: make(chan struct{}),
		peers: newPeerTransport(cfg.Wallet), bulk: newBulkTransport(cfg.Wallet),
	}
	if err := e.open(ctx, keys); err != nil {
		e.Close()
		return nil, err
	}
	return e, nil
}

// listen opens the engine's port.
func (e *Engine) listen() (err error) {
	if e.listener, err = net.Listen("tcp", cmp.Or(e.cfg.Listen, "127.0.0.1:0")); err != nil {
		return fmt.Errorf("cannot listen: %w", err)
	}
	e.address = cmp.Or(e.cfg.Advertise, e.listener.Addr().String())
	return nil
}

// newPeerTransport returns the transport for forwarded requests.
func newPeerTransport(wallet *ca.Wallet) *http.Transport {
	return &http.Transport{
		IdleConnTimeout: time.Minute, // open connections are pinged every second
		TLSClientConfig: wallet.Client(ca.ProtoHTTP), ForceAttemptHTTP2: true,
		DialContext: (&net.Dialer{Timeout: peerTimeout}).DialContext, TLSHandshakeTimeout: handshakeTimeout,
		HTTP2: &http.HTTP2Config{SendPingTimeout: peerTimeout, PingTimeout: peerTimeout},
	}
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
	e.layer.WhileTrusted = e.cfg.Wallet.WhileTrusted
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
	e.history.IsAcknowledged = e.isAcknowledged
	e.history.View = e.store.View
	e.dispatcher = &dispatch.Dispatcher{
		Store: e.store, Open: e.key.Open, Membership: enroll.Membership, Serves: e.serving.Load,
		Predecessor: e.store.Predecessor, Logger: e.cfg.Logger,
		Repository: func(t *api.BackupTarget, subject string) (*api.BackupRepository, error) {
			return target.Repository(e.key, t, subject)
		},
	}
	e.reviews = &reviewloop.Loop{Store: e.store, Requests: e.dispatcher.Requests, Logger: e.cfg.Logger}
	e.tagChecks = &tagloop.Loop{Store: e.store, Ask: e.dispatcher.Ask, Key: e.key, Logger: e.cfg.Logger}
	e.scaling = e.newAutoscaler()
	e.refreshes = e.newRefresher()
	e.images = e.openImages(e.dispatcher)
	e.backups = e.stateBackups()
	e.Member = &membership.Member{
		ID: e.id, Address: e.address, Version: e.cfg.Version, Opened: time.Now(), Folder: e.cfg.Folder,
		Wallet: e.cfg.Wallet, Store: e.store, Logger: e.cfg.Logger, Serving: e.serving.Load,
		LacksImages: e.images.IsBehind, Note: e.history.Note, Ready: e.markReady, Changed: e.cfg.Membership,
		Clock: fitness.OpenClock(filepath.Join(e.cfg.Folder.Dir, datadir.Clock), e.cfg.Wallet.Leaf(), e.cfg.Logger),
	}
	e.Member.Enroll = e.enrollThrough(e.store) // for this engine's own loops, which aren't audited
	exporter := e.newExporter()
	operators := e.operatorsAPI(exporter)
	e.examiner = e.newExaminer(operators)
	e.services = e.routeRequests(e.localServices(operators), exporter)
	e.server = e.newServer(e.services)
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
	e.peers.CloseIdleConnections()
	e.bulk.CloseIdleConnections()
	return err
}
