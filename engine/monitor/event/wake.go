package event

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/status"
	"orch/engine/state"
)

// wakeNotice is how long a wake is watched. Later, a new leader would take any outage for a failed wake.
const wakeNotice = 15 * time.Minute

// failedWakes reports, once for each wake, the services that have been woken and don't get a ready task.
func (w *Warnings) failedWakes(v state.View, now time.Time) (all []*api.Event) {
	judged := map[string]time.Time{}
	for _, svc := range v.AutoscaledServices() {
		sleep, wake := state.LastSleep(svc)
		if wake == nil || v.Idle(svc) || now.Sub(wake.At.AsTime()) > wakeNotice {
			continue
		}
		wasReady := func(t *api.Task) bool { return t.Status.GetReadySince() != nil }
		if !w.wakes[svc.Id].Equal(wake.At.AsTime()) && !slices.ContainsFunc(v.PlacedSince(svc.Id, sleep), wasReady) {
			why := control.NextStart(v, svc, now).GetProblem()
			if s := status.Progress(v, svc, now); why == "" && s.Ready == 0 &&
				(s.Failed || s.LastFailure != "" || now.Sub(wake.At.AsTime()) >= status.RiseTimeout) {
				why = "it has no ready task: " + s.Reason
			}
			if why == "" {
				continue // it is still starting
			}
			all = append(all, &api.Event{
				Scope: api.ScopeService, Type: "service.wake_failed", Stack: svc.Stack, Service: svc.Name,
				Message: why, Time: timestamppb.New(now),
			})
		}
		judged[svc.Id] = wake.At.AsTime()
	}
	w.wakes = judged
	return all
}
