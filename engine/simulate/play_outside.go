package simulate

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/internal/span"
)

// signalAfter is how long operators take to send a signal.
const signalAfter = time.Minute

// takeNodesDown disconnects the nodes in Play.Down whose time has come. nextDue is zero if none is scheduled.
func (r *playRun) takeNodesDown() (nextDue time.Time, err error) {
	for _, name := range sortedKeys(r.play.Down) {
		due, isKnown := r.whenDown(name)
		if !isKnown || r.nodesTakenDown[name] {
			continue
		}
		if r.world.Now.Before(due) {
			nextDue = span.Earlier(nextDue, due)
			continue
		}
		r.nodesTakenDown[name] = true
		r.mustSettleAgain = true
		if err := r.failOverIfKilled(r.world.NodeDown(name)); err != nil {
			return nextDue, err
		}
	}
	return nextDue, nil
}

// whenDown returns when a node in Play.Down is due to go down.
func (r *playRun) whenDown(name string) (due time.Time, isKnown bool) {
	if after := r.play.Down[name]; after >= 0 {
		return r.started.Add(after), true
	}
	return r.world.Now, r.hadReadyFreshTask // as soon as the first task of the release is ready
}

// sendSignals sends each of the Play's signals for which a rollout has waited for signalAfter.
func (r *playRun) sendSignals() (nextDue time.Time, err error) {
	v := r.world.State.View()
	for _, svc := range v.ServicesOf(r.play.After.Spec.Name) {
		op := waitsForSignal(v.Rollout(svc.RolloutId))
		if op == nil {
			continue
		}
		if !r.play.SendsAllSignals && !slices.Contains(r.play.Signals, op.Text) {
			continue // the operator never sends this one
		}
		if due := op.BegunAt.AsTime().Add(signalAfter); r.world.Now.Before(due) {
			nextDue = span.Earlier(nextDue, due)
			continue
		}
		r.mustSettleAgain = true
		if err := r.failOverIfKilled(r.world.Signal(svc.Id, op.Text)); err != nil {
			return nextDue, err
		}
	}
	return nextDue, nil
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
