package bootstrap

import (
	"context"
	"fmt"

	"orch/engine/api"
	"orch/internal/prose"
)

// Engines restart one at a time, so that the quorum survives. A host's turn lasts until the end of its plan, which
// verifies that its engine is back.

// awaitTurn waits until a host may restart orch. It returns an error if an earlier engine hasn't come back, because
// this one would probably fail in the same way, and take the quorum with it.
func (h *hostRun) awaitTurn(ctx context.Context) error {
	hasQuorum := h.id != "" && h.elected == nil              // engines that revive a cluster start together
	isEngine := h.Role == api.RoleEngine || h.isEngine(h.id) // a demotion only follows the restart
	if !isEngine || !hasQuorum {
		return nil
	}
	h.rolling.Lock()
	h.holdsRolling = true
	if h.restarting != nil {
		return fmt.Errorf("it was not restarted, because engine %s hasn't come back: fix that, and run this again",
			h.restarting)
	}
	h.restarting = h.HostState
	h.warnOfPause(ctx)
	return nil
}

// endTurn lets the next engine restart.
func (h *hostRun) endTurn() {
	if h.holdsRolling {
		h.rolling.Unlock()
	}
}

// warnOfPause warns if other engines have failed, so that the cluster needs this one for its quorum. Bootstrap goes on,
// as it may be what repairs the cluster.
func (h *hostRun) warnOfPause(ctx context.Context) {
	c, err := h.cluster(ctx, h.Patience)
	if err != nil {
		return // the verification after the restart reports that
	}
	info, err := c.Info(ctx)
	if err != nil {
		return
	}
	nodes, _ := nodesByID(ctx, c) // without them, the engines' own states have to do
	if failed := failedIfNeeded(info.Engines, nodes, h.Facts.nodeID()); len(failed) > 0 {
		h.warn(OpRestart, "the cluster accepts no changes until it is back, as %s can't stand in for it; "+
			"tasks keep running", prose.List(failed))
	}
}

// failedIfNeeded returns the names of the other engines that can't vote, if there is no quorum without this one.
func failedIfNeeded(engines []*api.EngineStatus, nodes map[string]*api.Node, id string) (failed []string) {
	voters, remaining := 0, 0
	for _, e := range engines {
		if e.State == api.EngineJoining {
			continue // it has no vote yet
		}
		voters++
		// A new leader, as after the previous restart, presumes for some seconds that all engines can be reached.
		isDown := e.State == api.EngineUnreachable || nodes[e.NodeId].GetStatus() == api.NodeDown
		switch {
		case e.NodeId == id:
			continue
		case isDown || e.CannotWrite:
			failed = append(failed, e.Name)
		default:
			remaining++
		}
	}
	if remaining > voters/2 {
		return nil
	}
	return failed
}
