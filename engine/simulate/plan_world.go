package simulate

import (
	"context"
	"errors"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/rollout"
	"orch/engine/state"
)

// newPlanWorld is like From for the world of a plan, in which nothing fails. So its agents needn't look at tasks that
// serve. They start without statuses of their own, and take a task's status from its row when they need it.
func newPlanWorld(v state.View, s rollout.Strategy, now time.Time) *World {
	w := fork(v, now)
	w.Strategy = s
	w.Prober = PassingProber{}
	w.JobsEnd = true // the tasks of jobs succeed as soon as they run
	w.Quick = true   // agents only report the last state that a task reaches at one instant
	w.skipsServingTasks = true
	// Only the nodes with a task that is starting, stopping or reloading, or that belongs to a job, have work to do.
	for node := range v.ChangingByNode() {
		w.needsTurn[node] = true
	}
	return w
}

// PassingProber is a Prober whose probes always succeed.
type PassingProber struct{}

// Probe implements rollout.Prober. A probe that counts requests finds a million, so that no strategy waits for more
// traffic or skips a step for lack of it.
func (PassingProber) Probe(_ string, request rollout.ProbeOf) *api.Sample {
	if request.Probe.GetType() == api.ProbeCount {
		return &api.Sample{Ok: true, Requests: 1e6, OldRequests: 1e6}
	}
	return &api.Sample{Ok: true, Reason: "supposed to be good"}
}

// planOnly has the leader plan only for the changed services of one stack, so that the rest of a large cluster costs no
// time. committed is called after each entry, and an error from it ends the simulation.
func (w *World) planOnly(stack string, committed func(state.View, []state.Delta) error) {
	// As on a real leader, dirty learns from each entry and each pass which services need a pass, and when.
	dirty := control.NewDirty(w.State.View().ServicesOf(stack))
	w.Choose = func(_ state.View, now time.Time) []string {
		var ids []string
		for _, id := range dirty.Take(now) {
			if strings.HasPrefix(id, stack+"/") {
				ids = append(ids, id)
			}
		}
		return ids
	}
	w.Planned, w.NextWake = dirty.Note, dirty.Next
	w.Committed = func(v state.View, deltas []state.Delta) error {
		dirty.Changed(v, []state.Change{{Deltas: deltas}})
		return committed(v, deltas)
	}
}

// runUntil lets time pass and sends the signals that a stack's rollouts wait for, until isDone, until nothing is due
// any more, or until it reaches maxLookAhead or maxTurns. Reaching a limit is no error: the state shows how far it got.
func (w *World) runUntil(ctx context.Context, stack string, isDone func(state.View) bool) error {
	started := w.Now
	for range maxTurns {
		if err := ctx.Err(); err != nil {
			return err
		}
		// A strategy is replayed from its start for each op, so with Settle an endless one would take quadratic time.
		if err := w.settleWithinMaxPasses(); errors.Is(err, errNeverSettles) {
			break // the journals show which strategy never ends
		} else if err != nil {
			return err
		}
		if w.sendAwaitedSignals(stack) {
			continue
		}
		next := w.nextWake()
		if isDone(w.State.View()) || next.IsZero() || next.Sub(started) > maxLookAhead {
			break
		}
		w.Now = next
	}
	return nil
}

// sendAwaitedSignals sends the signals that the stack's rollouts wait for, and reports whether it sent any.
func (w *World) sendAwaitedSignals(stack string) (sent bool) {
	v := w.State.View()
	for _, svc := range v.ServicesOf(stack) {
		if op := waitsForSignal(v.Rollout(svc.RolloutId)); op != nil {
			// If the signal is refused, the rollout keeps waiting and is shown as unfinished.
			if err := w.Signal(svc.Id, op.Text); err == nil {
				sent = true
			}
		}
	}
	return sent
}
