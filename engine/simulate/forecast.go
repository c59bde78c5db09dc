package simulate

import (
	"time"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// forecast collects what a plan shows about tasks, from the entries of a simulation.
type forecast struct {
	actual      state.View                  // from which the simulation has started
	tasks       map[string]*api.PlannedTask // the newest task that was created in a slot, by slot id
	hadDowntime map[string]bool             // by service id: it has lost its last serving task at some time
	advice      map[string]string           // caches adviceFor, which is expensive, by service id
}

func newForecast(actual state.View) *forecast {
	return &forecast{
		actual:      actual,
		tasks:       map[string]*api.PlannedTask{},
		hadDowntime: map[string]bool{},
		advice:      map[string]string{},
	}
}

// note records all that the plan of a release shows about a change.
func (f *forecast) note(v state.View, d state.Delta, now time.Time) {
	f.notePlacement(v, d)
	f.noteDowntime(v, d)
	t, isTask := d.After.(*api.Task)
	if !isTask {
		return
	}
	fitsNowhere := t.NodeId == "" && phrase.IsAboutNodes(t.Wait.GetReasonPhrase())
	if planned := f.tasks[t.SlotId]; planned != nil && fitsNowhere {
		planned.Advice = f.adviceFor(v, t.ServiceId, now)
	}
}

// notePlacement records where the newest task of a slot is placed, or why it isn't.
func (f *forecast) notePlacement(v state.View, d state.Delta) {
	t, ok := d.After.(*api.Task)
	if !ok {
		return
	}
	// If a new task fits on no node, the simulated rollout times out and rolls back. The plan should then show why the
	// new task had no node, and not where the old version was placed again.
	r := v.Rollout(v.Service(t.ServiceId).GetRolloutId())
	isRollback := r.GetPhase() == api.PhaseRollback && t.Version != r.ToVersion
	if isRollback && f.tasks[t.SlotId].GetReason() != "" {
		return
	}
	if before, _ := d.Before.(*api.Task); before == nil {
		f.tasks[t.SlotId] = &api.PlannedTask{Slot: t.SlotId, Replaces: predecessorOf(v, t)}
	}
	planned := f.tasks[t.SlotId]
	if planned == nil || t.Attempt < v.Slot(t.SlotId).GetAttempts() {
		return // t is older than the simulation, or has a successor
	}

	planned.AwaitsData = t.NodeId == "" && phrase.IsAboutData(t.Wait.GetReasonPhrase())
	worded := phrase.Worded(t)
	// HoldWhy says why a start-first service has to stop its old task first. The plan keeps it after the hold ends.
	if worded.HoldWhy != "" {
		planned.HoldWhy = worded.HoldWhy
	}
	if n := v.Node(t.NodeId); n != nil {
		planned.Node = n.Name
		planned.Reason, planned.Advice = "", ""
	} else if t.Wait != nil {
		planned.Reason = worded.Wait.Reason
	}
}

// predecessorOf returns the id of the last other live task in the slot of a new task, or "".
func predecessorOf(v state.View, t *api.Task) (id string) {
	for _, other := range v.TasksIn(t.SlotId) {
		if other.Id != t.Id && state.Live(other) {
			id = other.Id
		}
	}
	return id
}

// adviceFor returns what an operator could do for a service whose tasks no node fits.
func (f *forecast) adviceFor(v state.View, service string, now time.Time) string {
	if _, ok := f.advice[service]; !ok {
		f.advice[service] = control.AdviceInPlan(v, f.actual, v.Service(service), now)
	}
	return f.advice[service]
}

// noteDowntime records the service of a task that was the last one to serve, and no longer does.
func (f *forecast) noteDowntime(v state.View, d state.Delta) {
	before, _ := d.Before.(*api.Task)
	after, _ := d.After.(*api.Task)
	stopsServing := state.Serving(before) && !state.Serving(after)
	if !stopsServing || f.hadDowntime[before.ServiceId] {
		return
	}
	for t := range v.EachTaskOf(before.ServiceId) {
		if state.Serving(t) {
			return
		}
	}
	f.hadDowntime[before.ServiceId] = true
}
