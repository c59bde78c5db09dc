package control

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// NextStart returns what would happen if a service that is asleep or has yet to get a node after waking, or a job
// between its scheduled runs, needed a task now. It returns nil for other services, and if nothing restricts the task.
// The result has only a Node if the task would start but depends on that node, and a Problem if it wouldn't start.
func NextStart(v state.View, svc *api.Service, now time.Time) *api.NextStart {
	if !awaitsNextStart(v, svc) {
		return nil
	}
	t := newTrial(v, svc, now)
	next := t.start(svc)
	if next.GetProblem() == "" {
		return next
	}
	if svc.Spec.Mode == api.ModeJob {
		next.Problem = "its next run can't start: " + next.Problem
	} else {
		next.Problem = "it can't wake: " + next.Problem
	}
	return next
}

// Stranded returns the sleeping services that can wake before a change but not after it, with the problem, by id.
func Stranded(before, after state.View, now time.Time) map[string]string {
	all := map[string]string{}
	for _, svc := range after.AutoscaledServices() {
		if old := before.Service(svc.Id); state.IsAsleep(svc) && old != nil {
			problem := NextStart(after, svc, now).GetProblem()
			if problem != "" && NextStart(before, old, now).GetProblem() == "" {
				all[svc.Id] = problem
			}
		}
	}
	return all
}

// awaitsNextStart reports whether a service is in use although no node has a task of it. One that is removed, stopped
// or scaled to 0 is idle instead.
func awaitsNextStart(v state.View, svc *api.Service) bool {
	if !isAsleepOrWaking(v, svc) && !isBetweenRuns(v, svc) {
		return false
	}
	isOnNode := func(t *api.Task) bool { return state.Live(t) && t.NodeId != "" }
	return !v.Idle(svc) && !slices.ContainsFunc(v.TasksOf(svc.Id), isOnNode)
}

// isAsleepOrWaking reports whether a service sleeps, or hasn't had a task placed since it last did.
func isAsleepOrWaking(v state.View, svc *api.Service) bool {
	if state.IsAsleep(svc) {
		return true
	}
	sleep, _ := state.LastSleep(svc)
	return sleep != nil && len(v.PlacedSince(svc.Id, sleep)) == 0
}

// isBetweenRuns reports whether a job is waiting for its next scheduled run. In a rehearsal, there is none.
func isBetweenRuns(v state.View, svc *api.Service) bool {
	return svc.Spec.GetJob().GetSchedule() != "" && state.ActiveRun(svc) == nil && !v.IsRehearsal()
}
