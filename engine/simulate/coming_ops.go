package simulate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// maxComing is how many ops Coming returns at most.
const maxComing = 200

// errSeenEnough stops a simulation whose further course doesn't matter.
var errSeenEnough = errors.New("the simulation has gone far enough")

// Coming returns the ops that a service's newest rollout would still take if all went well, as Ahead assumes. A rollout
// that is halted is resumed first. Once ctx has ended, it returns the ops that it has found so far.
func Coming(
	ctx context.Context, v state.View, svc *api.Service, s rollout.Strategy, now time.Time,
) (*api.PreviewRolloutResponse, error) {
	r := v.Rollout(svc.RolloutId)
	out := &api.PreviewRolloutResponse{Rollout: r.GetId()}
	switch {
	case r == nil:
		out.Reason = "the service has no rollout"
		return out, nil
	case r.Outcome != "" && !state.Halted(r): // a halted rollout has an outcome too, but can be resumed
		out.Outcome, out.Reason = r.Outcome, phrase.Reason(r)
		out.Takes = durationpb.New(0)
		return out, nil
	case v.Stack(svc.Stack).GetStopped():
		out.Reason = "the stack is stopped"
		return out, nil
	}

	w := newPlanWorld(v, s, now)
	past := len(r.Journal) // ops that have begun in the real cluster
	if state.Halted(r) {
		if err := w.Signal(svc.Id, api.SignalResume); err != nil {
			return nil, err
		}
		if past > 0 && len(w.State.View().Rollout(r.Id).Journal) == 0 {
			out.Restarts = true // resuming has cleared the journal, so all ops are still to come
			past = 0
		}
	}
	if err := w.passHealthChecks(svc.Stack); err != nil {
		return nil, err
	}
	simulated, err := w.continueRollout(ctx, svc.Stack, r, past+maxComing)
	if err != nil {
		return nil, err
	}

	// Resuming drops an open op so that it begins again. If the simulation ends before that, the journal has shrunk.
	ops := simulated.Journal[min(past, len(simulated.Journal)):]
	for _, op := range ops[:min(len(ops), maxComing)] {
		out.Ops = append(out.Ops, withoutResults(op))
	}
	switch {
	case len(ops) > maxComing:
		out.Reason = fmt.Sprintf("only the next %d steps are shown", maxComing)
	case simulated.Outcome != "":
		out.Outcome, out.Reason = simulated.Outcome, phrase.Reason(simulated)
		out.Takes = durationpb.New(w.Now.Sub(now))
	case ctx.Err() != nil:
		out.Reason = "the simulation of further steps takes too long"
	default: // the rollout is stuck, or has reached a limit of runUntil
		waits, _, _ := rollout.Waits(w.State.View(), simulated, w.Now)
		out.Reason = "the simulation ends at this step: " + waits
	}
	return out, nil
}

// continueRollout simulates until a rollout has ended, is deleted or has more than maxOps ops, or until ctx has ended.
// It returns the rollout as it was last seen.
func (w *World) continueRollout(ctx context.Context, stack string, r *api.Rollout, maxOps int) (*api.Rollout, error) {
	isDone := func(v state.View) bool {
		current := v.Rollout(r.Id)
		return current == nil || current.Outcome != "" || len(current.Journal) > maxOps
	}
	lastSeen := cmp.Or(w.State.View().Rollout(r.Id), r)
	afterEachEntry := func(v state.View, _ []state.Delta) error {
		lastSeen = cmp.Or(v.Rollout(r.Id), lastSeen)
		if isDone(v) { // runUntil only asks before it moves the clock, and one instant may have many ops
			return errSeenEnough
		}
		return ctx.Err()
	}
	w.planOnly(stack, afterEachEntry)
	err := w.runUntil(ctx, stack, isDone)
	if err != nil && !errors.Is(err, errSeenEnough) && !errors.Is(err, ctx.Err()) {
		return nil, err
	}
	return lastSeen, nil
}

// passHealthChecks makes the tasks ready that run their service's version, but await a health check in the real
// cluster. Simulated agents would leave them waiting, because they only make a task ready as they start it.
func (w *World) passHealthChecks(stack string) error {
	v := w.State.View()
	var reports []*api.ReportStatus
	for _, svc := range v.ServicesOf(stack) {
		for _, t := range v.TasksOf(svc.Id) {
			awaitsCheck := t.Status.GetState() == api.TaskState_TASK_STATE_RUNNING && !t.Status.Ready
			if awaitsCheck && state.Wanted(t) && t.Version == svc.Version {
				ready := w.withState(t.Status, api.TaskState_TASK_STATE_RUNNING, "") // this also sets Ready
				ready.TaskId = t.Id
				reports = append(reports, &api.ReportStatus{NodeId: t.NodeId, Statuses: []*api.TaskStatus{ready}})
			}
		}
	}
	if len(reports) == 0 {
		return nil
	}
	return w.commitReports(reports...)
}

// withoutResults returns a copy of a simulated op without what the simulation has made up.
func withoutResults(op *api.Op) *api.Op {
	op = proto.CloneOf(phrase.Worded(op))
	clearTimesAndPlaces(op)
	if len(op.Samples) > 0 {
		op.Reason = "" // it repeats the reason of the last sample, which is made up too
	}
	op.Samples, op.By = nil, ""
	return op
}
