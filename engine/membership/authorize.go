package membership

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/security/access"
	"orch/engine/security/ca"
)

const (
	// loadTimeout is how long a request waits for an engine that has a leader to apply its log.
	loadTimeout = 4 * time.Second
	// electionTimeout is how long an engine that has started may lack a leader although a majority of them runs.
	electionTimeout = 5 * time.Second
)

// isLoaded reports whether the state is at least the one with which this engine last stopped. Raft applies the log only
// once a leader has confirmed it. Until then, the state is empty, or from a snapshot of any age.
func (m *Member) isLoaded() bool { return m.Store.Replayed() && m.Store.View().Cluster() != nil }

func (m *Member) hasLeader() bool { return m.Store.Leads() || m.OtherLeader() != "" }

// Authorize returns nil if this engine may answer a request from its own state.
func (m *Member) Authorize(r *http.Request) error {
	if !m.isLoaded() {
		ctx, cancel := context.WithTimeout(r.Context(), loadTimeout)
		defer cancel()
		// Without a leader, the log won't be applied, so waiting is no use. A timeout shows in isLoaded below.
		_ = pollUntil(ctx, func() bool { return m.isLoaded() || !m.hasLeader() })
	}
	isLoaded := m.isLoaded() // before the View is taken, so that it holds for that View
	caller := ca.From(r.Context())
	err := access.Check(m.Store.View(), caller, r.URL.Path)
	if isLoaded {
		return err
	}
	// Two requests don't need the state.
	if r.URL.Path == access.Metrics && err == nil {
		return nil // the engine's own metrics, for a user of its socket or an operator that the old snapshot knows
	}
	if r.URL.Path == apiconnect.NodeServiceRejoinProcedure && caller.Verified && m.isKnownEngine(caller) {
		return nil // another engine reports its damaged log, which may be the very reason why there is no leader
	}
	return m.notLoadedError(caller)
}

// notLoadedError tells a caller why this engine hasn't loaded its state.
func (m *Member) notLoadedError(caller ca.Identity) error {
	switch {
	case m.IsStalled(): // there is a new leader, but it can't commit
		return connect.NewError(connect.CodeUnavailable, errors.New(m.WhyNoLeader(caller)))
	case m.hasLeader():
		loading := connect.NewError(connect.CodeUnavailable, errors.New("the engine is still reading its log"))
		loading.Meta().Set(api.ReasonHeader, api.ReasonAgain)
		return loading
	}
	why := m.whyNoQuorum()
	if caller.Verified { // strangers don't get the engines' names and addresses
		why += m.missingEngines()
	}
	refusal := connect.NewError(connect.CodeUnavailable, errors.New(cmp.Or(m.whyCutOff(caller), why)))
	refusal.Meta().Set(api.ReasonHeader, api.ReasonNoQuorum)
	return refusal
}

// isKnownEngine reports whether a peer is an engine by raft's configuration or this host's membership, which need
// no state.
func (m *Member) isKnownEngine(peer ca.Identity) bool {
	return peer.Role == ca.Engine && (m.isServer(peer.ID) || slices.Contains(m.Wallet.Credentials().Engines, peer.ID))
}

// AuthorizeRaft returns nil if a peer may exchange raft messages with this engine.
//
// Right after a start, the state may be an old snapshot, in which a removed engine is still a member. So at first, only
// the engines that this host knows without the state are let in. That can't last: the only leader may be an engine that
// joined while this one was down.
func (m *Member) AuthorizeRaft(peer ca.Identity) error {
	if !m.isKnownEngine(peer) && !m.isLoaded() && m.mayLoadSoon() {
		return errors.New("it is not a known engine, and the log isn't read yet")
	}
	return access.Raft(m.Store.View(), peer)
}

// mayLoadSoon reports whether this engine can expect to load its state without engines that it doesn't know: it leads,
// or its first election may still be in progress.
func (m *Member) mayLoadSoon() bool { return m.Store.Leads() || time.Since(m.Opened) < electionTimeout }

// WhileAllowed wraps next, whose requests are long: they end when the caller may not make them any more.
func (m *Member) WhileAllowed(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancelCause(r.Context())
		changes := m.Store.Watch()
		var watch sync.WaitGroup
		defer watch.Wait()
		defer changes.Stop()
		defer cancel(nil)
		watch.Go(func() {
			for {
				// The first check covers a change between the request's admission and the start of the watch.
				if err := access.Check(m.Store.View(), ca.From(ctx), r.URL.Path); err != nil {
					cancel(err)
				}
				select {
				case <-ctx.Done():
					return
				case <-changes.Wake():
					changes.Take()
				}
			}
		})
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}
