package state

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// A node's row records how its last outage began, so that every engine reports the outage's end as its beginning was
// reported. There is one record for the node going down, and one for a runtime, such as Docker, becoming unusable.

// recordsOutages is the command set since which a node's row says how its last outages began.
const recordsOutages = 14

const (
	// rebootWindow is how long after its drain an empty node is expected to go down. Some nodes stay drained for good.
	rebootWindow = time.Hour
	// repeatWindow is how long after the start of an outage the next one counts as a repetition.
	repeatWindow = 10 * time.Minute
)

// recordOutages records in n the outages that begin as it replaces old. Whether they are planned can't be decided
// later, because the node then loses its tasks, and operators also drain nodes that have already failed.
func (w *writer) recordOutages(old, n *api.Node) {
	if w.set < recordsOutages {
		return
	}
	if n.Status == api.NodeDown && old.Status != api.NodeDown {
		n.LastOutage = w.newOutage(n, old.LastOutage)
	}
	hasRecovered := hasUnusableRuntime(old) && !hasUnusableRuntime(n)
	if hasRecovered && old.LastRuntimeOutage != nil && w.set >= SelfHealingSet {
		n.LastRuntimeOutage = proto.CloneOf(old.LastRuntimeOutage)
		n.LastRuntimeOutage.EndedAt = w.now
	}
	if !losesRuntime(old, n) {
		return
	}
	if hasUnusableRuntime(old) {
		// A second runtime fails while the first is still unusable. They share one record, and the first may have
		// raised an alarm. So this outage is neither planned nor repeated, which makes sure that its end is reported.
		n.LastRuntimeOutage = &api.Outage{BeganAt: w.now}
		return
	}
	n.LastRuntimeOutage = w.newOutage(n, old.LastRuntimeOutage)
}

// newOutage describes an outage that begins now. previous may be nil.
func (w *writer) newOutage(n *api.Node, previous *api.Outage) *api.Outage {
	outage := &api.Outage{BeganAt: w.now, Planned: w.isPreparedForOutage(n)}
	if previous != nil && !previous.Planned { // a crash that follows a planned reboot is news
		outage.Repeated = w.now.AsTime().Sub(previous.BeganAt.AsTime()) < repeatWindow
	}
	return outage
}

// isPreparedForOutage reports whether a node is drained with --stop, or a recent drain has left no task on it.
func (w *writer) isPreparedForOutage(n *api.Node) bool {
	if n.Availability != api.NodeDrain {
		return false
	}
	if n.DrainStops {
		return true
	}
	isRecent := w.now.AsTime().Sub(n.AvailabilitySince.AsTime()) < rebootWindow
	return isRecent && !slices.ContainsFunc(w.TasksOn(n.Id), w.IsLeftBehind)
}

// IsLeftBehind reports whether a task's work hasn't moved off its node: the task is live, or it has ended and its
// slot's next task is still waiting for a node. The second case matters because a failing host may report that its
// tasks have ended before it goes down itself.
func (v View) IsLeftBehind(t *api.Task) bool {
	if Live(t) {
		return true
	}
	// Find the slot's newest task that had a node, and see whether a newer one is waiting for a node.
	isWaiting := false
	for _, other := range slices.Backward(v.TasksIn(t.SlotId)) {
		if other.NodeId != "" {
			return isWaiting && other.NodeId == t.NodeId
		}
		if Wanted(other) {
			isWaiting = true
		}
	}
	return false
}

// losesRuntime reports whether a runtime that old could use is unusable in n.
func losesRuntime(old, n *api.Node) bool {
	if old.Facts == nil {
		return false // a host may join without Docker
	}
	return slices.ContainsFunc(n.Facts.GetRuntimes(), func(r *api.RuntimeFacts) bool {
		return r.Error != "" && spec.RuntimeError(old, r.Name) == ""
	})
}

func hasUnusableRuntime(n *api.Node) bool {
	return slices.ContainsFunc(n.Facts.GetRuntimes(), func(r *api.RuntimeFacts) bool { return r.Error != "" })
}
