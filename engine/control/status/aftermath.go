package status

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// This file has two halves. On the engine, addAftermath puts the facts into a stack's status. AftermathOf then words
// them, also in clients. The stable release is the last one that has succeeded. A service is "ahead" if it has a
// version from a later release, as when release 3 has updated db and then paused at web.

// Aftermath is what an operator needs to know after a failed release.
type Aftermath struct {
	// Serving says what runs now: "release 2 is serving and healthy". It is empty if no release has succeeded, or if
	// the engine is too old to tell.
	Serving string
	Healthy bool   // all services are healthy
	Failure string // "release 3 was rolled back"
	Reason  string // it may quote a task, so callers must escape it
	Log     string // id of the task, or else the service, whose log to read; empty: unknown
}

// AftermathOf returns the aftermath of a stack's release, or nil unless that was rolled back, has failed or is paused.
// It needs only the status, so that all clients say the same.
func AftermathOf(s *api.StackStatus) *Aftermath {
	if !hasAftermath(s) {
		return nil
	}
	a := &Aftermath{
		Failure: fmt.Sprintf("release %d %s", s.Release, phrase.Outcome(s.Outcome)),
		Reason:  rollout.Readable(s.Reason), Log: s.FailedLog,
	}
	if isTask := strings.Contains(a.Log, "#"); isTask { // the reason needn't name the task's log as well
		a.Reason = strings.Replace(a.Reason, phrase.Text(phrase.MoreInLogs(a.Log, nil)), "", 1)
	}
	var unhealthy []string
	for _, svc := range s.Services {
		if !IsHealthy(svc) {
			unhealthy = append(unhealthy, svc.Name)
		}
	}
	a.Healthy = len(unhealthy) == 0
	if s.StableRelease != 0 {
		a.Serving = describeStable(s, unhealthy)
	}
	return a
}

// describeStable says how far the last release that succeeded is what runs now.
func describeStable(s *api.StackStatus, unhealthy []string) string {
	servesStable := func(svc *api.ServiceStatus) bool {
		return svc.Mode != api.ModeJob && !slices.Contains(s.Ahead, svc.Name)
	}
	text := fmt.Sprintf("release %d is the last that succeeded", s.StableRelease)
	if len(unhealthy) == 0 && slices.ContainsFunc(s.Services, servesStable) {
		text = fmt.Sprintf("release %d is serving and healthy", s.StableRelease)
	}
	var exceptions []string
	if len(s.Ahead) > 0 {
		exceptions = append(exceptions, describeAhead(s))
	}
	if len(unhealthy) > 0 {
		exceptions = append(exceptions, namesAre(unhealthy)+" not healthy")
	}
	if len(exceptions) > 0 {
		text += ", but " + strings.Join(exceptions, " and ")
	}
	return text
}

// describeAhead names the services that have their version from a release after the stable one.
func describeAhead(s *api.StackStatus) string {
	for _, svc := range s.Services {
		// If that release was an operator's rollback (Plain) which wasn't given up (Kept), the version is an older one.
		wentBack := svc.Rollout.GetPlain() && !svc.Rollout.Kept
		if wentBack && slices.Contains(s.Ahead, svc.Name) {
			return namesAre(s.Ahead) + " rolled back to an earlier version"
		}
	}
	return namesAre(s.Ahead) + " on a newer version"
}

// Summary returns what serves and what failed, without the reason.
func (a *Aftermath) Summary() string { return strings.TrimPrefix(a.Serving+"; "+a.Failure, "; ") }

// IsHealthy reports whether a service has converged, or is ready again after a rollback.
func IsHealthy(s *api.ServiceStatus) bool {
	return s.Converged || (s.State == api.OutcomeRolledBack && s.Ready >= s.Want)
}

// OwnReason returns the reason of a service, or "" if the reason of the stack's release covers it.
func OwnReason(stack *api.StackStatus, s *api.ServiceStatus) string {
	if stack.Phase == api.PhaseRollback && s.State == api.OutcomeRolledBack && IsHealthy(s) {
		return "" // it has merely gone back with its release
	}
	quoted := phrase.Quote(s.Reason)
	repetitions := []string{
		s.Reason,
		phrase.Text(phrase.StepFailed(s.Name, quoted)),
		phrase.Text(phrase.CannotGoBack(s.Name, quoted)),
	}
	if slices.Contains(repetitions, stack.Reason) {
		return ""
	}
	return rollout.Readable(s.Reason)
}

// namesAre returns the start of a sentence about one or more services.
func namesAre(names []string) string {
	switch len(names) {
	case 1:
		return names[0] + " is"
	case 2:
		return names[0] + " and " + names[1] + " are"
	}
	return fmt.Sprintf("%s and %d other services are", names[0], len(names)-1)
}

func hasAftermath(s *api.StackStatus) bool {
	if s.Stopped || s.Removed {
		return false
	}
	return s.Outcome == api.OutcomeRolledBack || s.Outcome == api.OutcomeFailed || s.Outcome == api.OutcomePaused
}

// addAftermath adds what AftermathOf needs to the status of a stack whose release r has failed.
func addAftermath(v state.View, r *api.Release, out *api.StackStatus) {
	out.FailedLog = failedLog(v, r)
	stable := v.Release(r.Stack, v.Stack(r.Stack).StableRelease)
	if stable == nil || stable.Number == r.Number { // a rollback with data is stable from its start
		return
	}
	out.StableRelease = stable.Number
	for _, svc := range v.ServicesOf(r.Stack) {
		if svc.Removed || svc.Spec.Mode == api.ModeJob || svc.Release <= stable.Number {
			continue
		}
		// The number alone doesn't tell: a release also gives it to the services that it doesn't change.
		stableSpec := spec.Find(stable.Spec.GetServices(), svc.Name)
		if stableSpec == nil || spec.Version(stableSpec.Task) != svc.Version {
			out.Ahead = append(out.Ahead, svc.Name)
		}
	}
}

// failedLog returns the id of the task that made a release fail, or else of its service. It returns "" if the
// service is gone, or if the new tasks never ran.
func failedLog(v state.View, r *api.Release) string {
	blamed := phrase.FailedService(phrase.ReasonOf(r)) // empty if the reason names no service
	svc := v.Service(spec.ServiceID(r.Stack, blamed))
	if svc == nil {
		return ""
	}
	ro := v.Rollout(svc.RolloutId)
	// The service has no rollout in this release, as when it was only scaled or is a job.
	if ro.GetRelease() != r.Number {
		return logOfLastFailure(v, svc, r, "")
	}
	returnedTo := "" // failures of the version that a rollback has restored don't explain the release's
	if ro.Outcome == api.OutcomeRolledBack {
		returnedTo = ro.FromVersion
	}
	for _, op := range slices.Backward(ro.Journal) {
		if len(op.Failed) > 0 {
			return op.FailedTask // empty if no task of the slot has started
		}
		if op.Kind == api.OpRun && !op.Ok { // a job of the rollout has failed, such as a migration
			if job := v.Service(spec.ServiceID(r.Stack, op.Text)); job != nil {
				return logOfLastFailure(v, job, r, returnedTo)
			}
		}
	}
	return logOfLastFailure(v, svc, r, returnedTo)
}

// logOfLastFailure returns the id of a service's newest failed task since a release began. It returns the service's id
// if there is no such task, and "" if the task never started and so has no log.
func logOfLastFailure(v state.View, svc *api.Service, r *api.Release, exceptVersion string) string {
	var newest *api.Task
	since := r.CreatedAt.AsTime()
	for _, t := range v.TasksOf(svc.Id) {
		hasFailed := t.Status.GetState() == api.TaskState_TASK_STATE_FAILED
		if hasFailed && t.Version != exceptVersion && !t.CreatedAt.AsTime().Before(since) {
			newest = t
			since = t.CreatedAt.AsTime() // only a task that is at least as new can replace it
		}
	}
	switch {
	case newest == nil:
		return svc.Id
	case newest.Status.StartedAt == nil:
		return ""
	}
	return newest.Id
}
