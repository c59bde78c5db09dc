package simulate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// maxLookAhead and maxTurns bound how far a plan or a Play goes, in simulated time and in iterations.
const (
	maxLookAhead = 7 * 24 * time.Hour
	maxTurns     = 20_000
)

// Ahead returns what a release would do to a cluster if all went well: tasks are ready at once,
// jobs succeed, probes are good, and an operator sends each signal that a strategy waits for. It
// takes time in proportion to a service's tasks and to the ops of its rollout, and returns ctx's
// error once that has ended.
//
// `orch plan` shows the results: the release's rollouts, the newest task of each slot that gets one, and the final
// state. The simulation runs on a copy of v.
func Ahead(
	ctx context.Context, v state.View, p *api.PutRelease, s rollout.Strategy, now time.Time,
) (rollouts []*api.PlannedRollout, tasks []*api.PlannedTask, after state.View, err error) {
	w := newPlanWorld(v, s, now)
	stack := p.Release.Stack
	forecast := newForecast(v)
	w.planOnly(stack, func(v state.View, deltas []state.Delta) error {
		for _, d := range deltas {
			forecast.note(v, d, w.Now)
		}
		return ctx.Err()
	})
	// A plan may name images that haven't been pushed yet.
	if err := w.PushImages(p.Release.Spec); err != nil {
		return nil, nil, v, err
	}
	r, err := w.Propose(&api.Command{Kind: &api.Command_PutRelease{PutRelease: p}})
	if err != nil {
		return nil, nil, v, err
	}
	hasEnded := func(v state.View) bool { return v.Release(stack, r.Release).GetOutcome() != "" }
	if err := w.runUntil(ctx, stack, hasEnded); err != nil {
		return nil, nil, v, err
	}
	after = w.State.View()
	for _, svc := range after.ServicesOf(stack) {
		if ro := after.Rollout(svc.RolloutId); ro != nil && ro.Release == r.Release {
			planned := plannedRollout(after, ro, w.Now)
			// A service that is scaled to 0 loses its last task on purpose, so that isn't shown as downtime.
			planned.Down = forecast.hadDowntime[svc.Id] && after.CountRegular(svc.Id) > 0
			rollouts = append(rollouts, planned)
		}
	}
	tasks = slices.AppendSeq(tasks, maps.Values(forecast.tasks))
	slices.SortFunc(tasks, func(a, b *api.PlannedTask) int { return state.CompareSlots(a.Slot, b.Slot) })
	return rollouts, tasks, after, nil
}

// Started is like Ahead for the start of a stopped stack. It returns the cluster once the stack has converged.
func Started(ctx context.Context, v state.View, stack string, s rollout.Strategy, now time.Time) (state.View, error) {
	w := newPlanWorld(v, s, now)
	w.planOnly(stack, func(state.View, []state.Delta) error { return ctx.Err() })
	if err := w.SetStack(stack, api.StackStart); err != nil {
		return v, err
	}
	err := w.runUntil(ctx, stack, func(v state.View) bool { return status.Stack(v, stack, w.Now).GetConverged() })
	return w.State.View(), err
}

// PushImages gives a stack a row for each stored image that it names and lacks, as if that had been built and pushed.
func (w *World) PushImages(s *api.StackSpec) error {
	for _, svc := range s.GetServices() {
		for _, image := range spec.StoredImages(svc.Task) {
			if w.State.View().Image(s.Name, image.Id) != nil {
				continue
			}
			row := &api.Image{Stack: s.Name, Id: image.Id, Platform: image.Platform}
			if err := w.commit(&api.Command{Kind: &api.Command_PutImage{PutImage: row}}); err != nil {
				return err
			}
		}
	}
	return nil
}

// plannedRollout returns a rollout as a plan shows it: without times.
func plannedRollout(v state.View, r *api.Rollout, now time.Time) *api.PlannedRollout {
	r = phrase.Worded(r)
	p := &api.PlannedRollout{
		Service: r.ServiceId, Strategy: r.Policy.GetStrategy(), Outcome: r.Outcome, Reason: r.Reason,
	}
	end := cmp.Or(r.EndedAt, timestamppb.New(now))
	for _, op := range r.Journal {
		op = proto.CloneOf(op)
		clearTimesAndPlaces(op)
		for _, s := range op.Samples {
			s.At = nil
		}
		p.Ops = append(p.Ops, op)
	}
	if len(r.Journal) > 0 {
		p.Takes = durationpb.New(end.AsTime().Sub(r.Journal[0].BegunAt.AsTime()))
	}
	if r.Outcome != "" {
		return p
	}
	if len(r.Journal) == 0 { // it has never begun
		p.Reason, _, _ = rollout.Waits(v, r, now)
	} else {
		p.Reason = fmt.Sprintf("not finished after %s and %d steps",
			span.Format(end.AsTime().Sub(r.CreatedAt.AsTime())), len(r.Journal))
	}
	return p
}

// clearTimesAndPlaces removes when and where an op ran in the simulation.
func clearTimesAndPlaces(op *api.Op) {
	op.BegunAt, op.EndedAt = nil, nil
	op.Deadline = nil
	op.Nodes, op.Places = nil, nil
}
