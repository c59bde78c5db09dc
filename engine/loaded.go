package engine

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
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
// once a leader has confirmed it. Until then, the state is that of a snapshot of any age, or empty.
func (e *Engine) isLoaded() bool { return e.store.Replayed() && e.store.View().Cluster() != nil }

func (e *Engine) hasLeader() bool { return e.store.Leads() || e.otherLeader() != "" }

// NoQuorum returns why there is no leader, or "" if there is one, or if this engine has only just started.
func (e *Engine) NoQuorum() string {
	if e.hasLeader() || time.Since(e.opened) < electionTimeout {
		return ""
	}
	return e.whyNoQuorum() + e.missingEngines()
}

// missingEngines returns the next step for an engine that has had no leader since it started, to follow the reason.
func (e *Engine) missingEngines() string {
	var names []string
	for _, p := range otherEngines(e.cfg.Folder) {
		name := p.Name + " at " + p.Address
		if e.damages.of(p.NodeId, true, time.Now()) != "" {
			name += ", whose log is damaged"
		}
		names = append(names, name)
	}
	if names == nil {
		return ""
	}
	return ". Start or unlock the other engines (" + strings.Join(names, "; ") + ")"
}

// authorize returns nil if this engine may answer a request from its own state.
func (e *Engine) authorize(r *http.Request) error {
	if !e.isLoaded() {
		ctx, cancel := context.WithTimeout(r.Context(), loadTimeout)
		defer cancel()
		_ = until(ctx, func() bool { return e.isLoaded() || !e.hasLeader() })
	}
	isLoaded, caller := e.isLoaded(), ca.From(r.Context())
	err := access.Check(e.store.View(), caller, r.URL.Path)
	switch {
	case isLoaded, err == nil && r.URL.Path == access.Metrics: // an engine's own metrics don't come from the state
		return err
	case r.URL.Path == apiconnect.NodeServiceRejoinProcedure && caller.Verified && e.knows(caller):
		return nil // it only records the damage
	case e.isStalled():
		return connect.NewError(connect.CodeUnavailable, errors.New(e.whyNoLeader()))
	case e.hasLeader():
		loading := connect.NewError(connect.CodeUnavailable, errors.New("the engine is still reading its log"))
		loading.Meta().Set(api.ReasonHeader, api.ReasonAgain)
		return loading
	}
	why := e.whyNoQuorum()
	if caller.Verified {
		why += e.missingEngines()
	}
	refusal := connect.NewError(connect.CodeUnavailable, errors.New(why))
	refusal.Meta().Set(api.ReasonHeader, api.ReasonNoQuorum)
	return refusal
}

// knows reports whether a peer is an engine by raft's configuration or this host's membership, which need no state.
func (e *Engine) knows(peer ca.Identity) bool {
	return peer.Role == ca.Engine && (e.serves(peer.ID) || slices.Contains(e.cfg.Wallet.Credentials().Engines, peer.ID))
}

// authorizeRaft returns nil if a peer may exchange raft messages with this engine. The state may not show yet that the
// peer was removed, so the engines that this host knows get the first chance to load it.
func (e *Engine) authorizeRaft(peer ca.Identity) error {
	if !e.knows(peer) && !e.isLoaded() && (e.store.Leads() || time.Since(e.opened) < electionTimeout) {
		return errors.New("it is not a known engine, and the log isn't read yet")
	}
	return access.Raft(e.store.View(), peer)
}
