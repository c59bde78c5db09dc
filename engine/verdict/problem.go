package verdict

import (
	"cmp"
	"time"

	"orch/engine/api"
)

// Doctor looks up each answer by itself, so that a change which is going well hides no bad health, nor the reverse.

// IsHealthProblem reports whether doctor counts the health of a service as a problem, and not just as a note.
func IsHealthProblem(stack *api.StackStatus, s *api.ServiceStatus, now time.Time) bool {
	return OfService(stack, s).isHealthProblem(stack, s, now)
}

func (v Verdict) isHealthProblem(stack *api.StackStatus, s *api.ServiceStatus, now time.Time) bool {
	if v.IsHealthy() {
		return false
	}
	if len(s.Roles) > 0 {
		return true // such a service may refuse all work while it lacks a replica
	}
	// Only a release or autoscale gets time to start tasks. After a drain or a reboot, scripts run doctor until all
	// tasks are back, and then go on to the next node.
	isAutoscaling := s.Autoscale != nil && s.State == api.ServiceScaling
	if stack.GetOutcome() != "" && !isAutoscaling {
		return true
	}
	since := now // tasks that have yet to be created have no start
	if v.Health.Since != nil {
		since = v.Health.Since.AsTime()
	}
	return hasLasted(since, v.noteFor(func(e Entry) bool { return e.Health != "" }), now)
}

// IsChangeProblem reports whether doctor counts the change as a problem, and not just as a note.
func (v Verdict) IsChangeProblem(now time.Time) bool {
	if v.Change.State == api.ChangeNone {
		return false
	}
	return hasLasted(v.Change.Since.AsTime(), v.noteFor(func(e Entry) bool { return e.Health == "" }), now)
}

// noteFor returns the NoteFor of the first matching entry that is about one of the answers, or 0 for an unknown state.
func (v Verdict) noteFor(isAboutAnswer func(Entry) bool) time.Duration {
	for _, e := range Table {
		if isAboutAnswer(e) && e.matches(v) {
			return e.NoteFor
		}
	}
	return 0
}

func hasLasted(since time.Time, d time.Duration, now time.Time) bool {
	return max(0, now.Sub(since)) >= d // a client's clock may be behind the engine's
}

// Shortage returns the verdict of a service as far as its tasks go, and whether doctor counts that health as a problem.
// It only differs from OfService for a service that fails its clients, which may or may not also be degraded.
func Shortage(stack *api.StackStatus, s *api.ServiceStatus, now time.Time) (v Verdict, isProblem bool) {
	v = OfService(stack, s)
	isAboutTasks := v.Health.State != api.HealthFailingClients && v.Health.Cause.GetCode() != api.CauseRoleVacant
	if isAboutTasks {
		return v, v.isHealthProblem(stack, s, now)
	}
	if s.Ready >= s.Want {
		return Verdict{&api.HealthVerdict{State: api.HealthOK, Serving: v.Health.Serving}, v.Change}, false
	}
	whole := v.Health
	v.Health = &api.HealthVerdict{
		State: api.HealthDegraded, Since: s.Since, Serving: whole.Serving,
		Cause: &api.VerdictCause{
			Code: inferShortage(stack, s), Text: cmp.Or(s.Reason, whole.Cause.GetText()),
			Node: whole.Cause.GetNode(), Dependency: whole.Cause.GetDependency(),
		},
	}
	return v, v.isHealthProblem(stack, s, now)
}

// KeepsFailing reports whether the fault of a service has repeated or is final, so that waiting is unlikely to help.
func KeepsFailing(s *api.ServiceStatus) bool {
	return s.State == api.ServiceFailing || s.State == api.ServiceFailed
}

// OnlyLacksRoomToGrow reports whether a service is only degraded because the tasks that autoscale adds fit nowhere.
func OnlyLacksRoomToGrow(s *api.ServiceStatus) bool {
	return s.Autoscale != nil && s.Converged && s.Ready < s.Want
}

// NeedsOperator reports whether its last change has failed or halted.
func (v Verdict) NeedsOperator() bool {
	isPaused := v.Change.State == api.ChangeAwaitingOperator && v.Change.Cause.GetCode() == api.CausePaused
	return v.HasFailed() || isPaused
}

// HasServingTask reports whether any task of a service is known to serve.
func (v Verdict) HasServingTask() bool {
	return v.Health.Serving > 0
}
