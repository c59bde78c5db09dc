package rollout

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// reconnectTime is how long a program may go on failing requests after its dependency is back.
const reconnectTime = 5 * time.Second

// ExcusedUntil returns the id of the dependency whose outage excuses the failures of a rollout's new version, and the
// time up to which it does. They are zero unless a dependency is down, or has come back since the rollout began.
func ExcusedUntil(v state.View, r *api.Rollout, now time.Time) (dependency string, until time.Time) {
	svc := v.Service(r.ServiceId)
	if svc == nil || len(r.Journal) == 0 {
		return "", time.Time{}
	}
	for _, other := range v.AllNeeds(svc) {
		end := EndOfOutage(v, other, now)
		if end.After(r.Journal[0].BegunAt.AsTime()) && end.Add(reconnectTime).After(until) {
			dependency, until = other.Id, end.Add(reconnectTime)
		}
	}
	return dependency, until
}

// EndOfOutage returns since when a service has been serving, or now if it is down. It returns zero for one that isn't
// meant to serve, such as a job or a service without replicas.
func EndOfOutage(v state.View, svc *api.Service, now time.Time) time.Time {
	if svc.Spec.Mode == api.ModeJob || !slices.ContainsFunc(v.SlotsOf(svc.Id), state.IsRegular) {
		return time.Time{}
	}
	tasks := v.TasksOf(svc.Id)
	if hasFinished(svc, tasks) {
		return time.Time{}
	}
	var since time.Time
	for _, t := range tasks {
		if state.IsServingReachable(t) {
			since = span.Earlier(since, t.Status.ReadySince.AsTime())
		}
	}
	switch {
	case since.IsZero():
		return now
	case since.After(now): // the clock of its node is ahead, which must not switch the watch off
		return time.Time{}
	}
	return since
}

// hasFinished reports whether a service has done its work and isn't restarted, like a Compose file's setup step.
func hasFinished(svc *api.Service, tasks []*api.Task) bool {
	isComplete := func(t *api.Task) bool { return t.Status.GetState() == api.TaskState_TASK_STATE_COMPLETE }
	condition := svc.Spec.GetRestart().GetCondition()
	staysEnded := condition == api.RestartOnFailure || condition == api.RestartNone
	return staysEnded && slices.ContainsFunc(tasks, isComplete) && !slices.ContainsFunc(tasks, state.Live)
}
