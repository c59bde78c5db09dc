package event

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/verdict"
)

// wakeNotice is how long a service is watched after it was woken. Only the leader's memory says that a wake has
// succeeded, so without this limit a new leader would take any later outage for a failed wake.
const wakeNotice = 15 * time.Minute

// failedWakes reports, once for each wake, the services that have been woken and don't get a ready task.
func (w *Warnings) failedWakes(v state.View, now time.Time) (all []*api.Event) {
	previous := w.judgedWakes
	w.judgedWakes = map[string]time.Time{}
	for _, svc := range v.AutoscaledServices() {
		sleep, wake := state.LastSleep(svc)
		// An idle service has been stopped, removed or scaled to 0 since, so it should have no task.
		if wake == nil || v.Idle(svc) || now.Sub(wake.At.AsTime()) > wakeNotice {
			continue
		}
		wokenAt := wake.At.AsTime()
		isJudged := previous[svc.Id].Equal(wokenAt) // it has succeeded, or has been reported
		// A wake has succeeded once any task since the sleep has been ready, even if that task has failed later.
		if isJudged || slices.ContainsFunc(v.PlacedSince(svc.Id, sleep), hasBeenReady) {
			w.judgedWakes[svc.Id] = wokenAt
			continue
		}
		if why := whyWakeFailed(v, svc, now); why != "" {
			w.judgedWakes[svc.Id] = wokenAt
			all = append(all, &api.Event{
				Scope: api.ScopeService, Type: "service.wake_failed", Stack: svc.Stack, Service: svc.Name, Message: why,
			})
		}
	}
	return all
}

func hasBeenReady(t *api.Task) bool { return t.Status.GetReadySince() != nil }

// whyWakeFailed returns why a service that was woken doesn't come up, or "" if it may still be starting.
func whyWakeFailed(v state.View, svc *api.Service, now time.Time) string {
	s := verdict.NewJudge(v, now).Service(svc)
	if s.Health.State != api.HealthDown || s.Health.Cause.GetCode() == api.CauseUnreachable {
		return ""
	}
	return cmp.Or(s.NextStart.GetProblem(), "it has no ready task: "+s.Health.Cause.GetText())
}
