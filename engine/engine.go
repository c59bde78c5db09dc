// Package engine assembles an engine from the replicated state, the leader's loops, the sessions of
// agents, the certificates of nodes and the operators' API, behind one TLS port. It decides nothing
// itself. See DESIGN.md beside this file.
package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"orch/engine/api"
	"orch/engine/backup/cluster"
	"orch/engine/clusterapi"
	"orch/engine/clusterapi/leaderproxy"
	"orch/engine/control/rollout"
	"orch/engine/control/scale/scaleloop"
	"orch/engine/dispatch"
	"orch/engine/image"
	"orch/engine/image/refresh/refreshloop"
	"orch/engine/image/tagcheck/tagloop"
	"orch/engine/membership"
	"orch/engine/membership/datadir"
	"orch/engine/monitor/event"
	"orch/engine/monitor/examiner"
	"orch/engine/monitor/metrics"
	"orch/engine/monitor/review/reviewloop"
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
	changes    leaderproxy.Repeater
	services   http.Handler    // all services, behind access control
	peers      *http.Transport // to other engines, for forwarded requests
	bulk       *http.Transport // to other engines, for layers
	images     *image.Service
	dispatcher *dispatch.Dispatcher
	scaling    *scaleloop.Loop
	history    *event.Ring
	reviews    *reviewloop.Loop
	tagChecks  *tagloop.Loop
	examiner   *examiner.Loop
	refreshes  *refreshloop.Loop
	backups    *cluster.Loop // of the cluster's state
	timings    metrics.Timings
	serving    atomic.Bool // it leads and is ready to serve
	ready      chan struct{}
	readyOnce  sync.Once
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
		e.finishChanges()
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
	clusterChanged := false // stays set until the state is recent enough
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
				isDone := e.Member.Relock()
				e.Member.RecordFormat()
				clusterChanged = !isDone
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

// RaftSnapshot writes a Raft snapshot and shortens the log now. The engine also does so by itself.
func (e *Engine) RaftSnapshot() error { return e.store.Snapshot() }

// View returns the state as far as this engine has applied the log.
func (e *Engine) View() state.View { return e.store.View() }
