package simulate

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/internal/span"
)

// agenda is what one turn of a run finds out about the events from outside the cluster.
type agenda struct {
	happened bool      // an event was caused in this turn
	next     time.Time // when the next event is due, from inside or outside; zero: never
}

// takeNodesDown disconnects the nodes in Play.Down whose time has come.
func (r *run) takeNodesDown(events *agenda) error {
	for _, name := range sortedKeys(r.Down) {
		// A negative time means: as soon as the first task of the release is ready. From then on, it is overdue below.
		after := r.Down[name]
		awaitsReadyTask := after < 0 && !r.newReady
		if r.down[name] || awaitsReadyTask {
			continue
		}
		if due := r.started.Add(after); r.Now.Before(due) {
			events.next = span.Earlier(events.next, due)
			continue
		}
		r.down[name] = true
		events.happened = true
		if err := r.survive(r.NodeDown(name)); err != nil { // survive fails over if the leader was killed
			return err
		}
	}
	return nil
}

// sendSignals sends those of the Play's signals for which a rollout has waited for signalAfter.
func (r *run) sendSignals(events *agenda) error {
	v := r.State.View()
	for _, svc := range v.ServicesOf(r.After.Spec.Name) {
		op := waitsForSignal(v.Rollout(svc.RolloutId))
		if op == nil {
			continue
		}
		if !r.All && !slices.Contains(r.Signals, op.Text) {
			continue // the operator never sends this one
		}
		if due := op.BegunAt.AsTime().Add(signalAfter); r.Now.Before(due) {
			events.next = span.Earlier(events.next, due)
			continue
		}
		events.happened = true
		if err := r.survive(r.Signal(svc.Id, op.Text)); err != nil {
			return err
		}
	}
	return nil
}

// waitsForSignal returns the op in which a rollout waits for an operator, or nil.
func waitsForSignal(ro *api.Rollout) *api.Op {
	n := len(ro.GetJournal())
	if n == 0 || ro.Outcome != "" {
		return nil
	}
	if op := ro.Journal[n-1]; op.Kind == api.OpWaitSignal && op.EndedAt == nil {
		return op
	}
	return nil
}
