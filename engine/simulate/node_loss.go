package simulate

import (
	"context"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/rollout"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// lossHorizon is how much time Loss simulates. It doesn't show tasks that would be replaced later.
const lossHorizon = 10 * time.Minute

// Loss returns where the tasks of a node, given by name, would go if it were lost now, and after what time the last of
// them would be ready, if all are ready at once. Sleeping services that could no longer wake are listed too.
// It takes time in proportion to the cluster's tasks.
func Loss(
	ctx context.Context, v state.View, node string, s rollout.Strategy, now time.Time,
) (tasks []*api.PlannedTask, takes time.Duration, err error) {
	w := newPlanWorld(v, s, now)
	forecast := newForecast(v)
	w.Committed = func(v state.View, deltas []state.Delta) error {
		for _, d := range deltas {
			forecast.notePlacement(v, d)
			if t, ok := d.After.(*api.Task); ok && t.Status.GetReady() && forecast.tasks[t.SlotId] != nil {
				takes = w.Now.Sub(now) // the last new task to get ready decides
			}
		}
		return ctx.Err()
	}
	before := v.TasksOn(w.nodeID(node))
	if err := w.NodeDown(node); err != nil {
		return nil, 0, err
	}
	if err := w.Advance(lossHorizon); err != nil {
		return nil, 0, err
	}
	after := w.State.View()
	for _, t := range before {
		if !state.Wanted(t) {
			continue
		}
		successor := forecast.tasks[t.SlotId]
		if successor == nil { // it has to wait for its node
			successor = &api.PlannedTask{Slot: t.SlotId, Reason: phrase.Reason(after.Task(t.Id).GetWait())}
		}
		successor.Replaces = t.Id
		tasks = append(tasks, successor)
	}
	// A sleeping service has no task, so it is listed under the slot that it would wake in.
	for id, problem := range control.Stranded(v, after, w.Now) {
		tasks = append(tasks, &api.PlannedTask{Slot: state.SlotID(id, v.WakingKey(id)), Reason: problem})
	}
	slices.SortFunc(tasks, func(a, b *api.PlannedTask) int { return state.CompareSlots(a.Slot, b.Slot) })
	return tasks, takes, nil
}
