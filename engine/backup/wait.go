package backup

import (
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A release holds up a backup while it replaces the tasks that the backup would pause, stop or run a dump in. But a
// rollout may rest for hours, as when a canary waits for approval, and backups must go on meanwhile.

// shortestRest is how long an op of a rollout must wait for backups to start meanwhile.
const shortestRest = time.Minute

// replacedService returns the name of a service whose update a track's backup waits for, or "".
func (t *track) replacedService(v state.View, stack *api.Stack) string {
	release := v.Release(stack.Name, stack.Release)
	if release.GetOutcome() != "" || stack.Stopped {
		return "" // no task is being replaced
	}
	if t.spec.Consistency == api.ConsistencyLive {
		return "" // such a backup needs nothing from the tasks
	}
	for _, step := range release.GetSteps() {
		if t.awaitsStep(v, step, spec.ServiceID(stack.Name, step.Service)) {
			return step.Service
		}
	}
	return ""
}

// awaitsStep reports whether a track's backup waits for the step of a release that updates a service.
func (t *track) awaitsStep(v state.View, step *api.ReleaseStep, serviceID string) bool {
	isServiceSlot := func(slot string) bool { return strings.HasPrefix(slot, serviceID+".") }
	usesVolume := slices.ContainsFunc(t.row.Slots, isServiceSlot)
	stops := t.spec.Consistency == api.ConsistencyStop
	isPending := step.State == ""
	isInProgress := step.State == api.StepBegun || step.State == api.StepRestoring // forward or back

	switch {
	case usesVolume && stops:
		// The backup can't share its tasks with a rollout, even one that rests or has yet to begin.
		return isPending || isInProgress
	case usesVolume || stops:
		// If the step's service uses the volume, it replaces the tasks that the backup needs. If it doesn't, it may be
		// a client: a backup that stops db would disturb the update of web.
		return isInProgress && !isResting(v, v.Service(serviceID))
	}
	return false
}

// isResting reports whether the rollout of a service replaces no task for a while: it waits for a person, or observes.
func isResting(v state.View, svc *api.Service) bool {
	rollout := v.Rollout(svc.GetRolloutId())
	if rollout.GetOutcome() != "" || len(rollout.GetJournal()) == 0 {
		// No op is under way. That is only a rest if the rollout is paused or needs an operator.
		return state.Halted(rollout)
	}
	op := rollout.Journal[len(rollout.Journal)-1]
	if op.EndedAt != nil {
		return false // the next op is about to start
	}
	isUnsettled := func(t *api.Task) bool { return state.Live(t) && !state.Serving(t) }
	if op.Kind == api.OpWaitHealthy && slices.ContainsFunc(v.TasksOf(svc.Id), isUnsettled) {
		return false // tasks are still starting or stopping
	}
	if op.Kind == api.OpWaitSignal || op.During != "" {
		return true // it waits for a person, or for certain hours
	}
	// An op that observes has either a duration, or takes Count samples at an Interval.
	samplingTime := op.Interval.AsDuration() * time.Duration(op.Count)
	return max(op.Duration.AsDuration(), samplingTime) >= shortestRest
}
