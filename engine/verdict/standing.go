package verdict

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state/phrase"
)

// GoalResult says whether a wait for a StackGoal is over.
type GoalResult int

// The results.
const (
	GoalPending GoalResult = iota
	GoalMet
	GoalFailed
)

// resultOf returns the result that the flags of a status stand for. A stack that was rolled back may have both.
func resultOf(converged, failed bool) GoalResult {
	switch {
	case failed:
		return GoalFailed
	case converged:
		return GoalMet
	}
	return GoalPending
}

// and returns the result of a goal that consists of two others.
func (r GoalResult) and(other GoalResult) GoalResult {
	return resultOf(r == GoalMet && other == GoalMet, r == GoalFailed || other == GoalFailed)
}

// Standing is how far a stack has got toward a goal.
type Standing struct {
	Result   GoalResult
	Stack    *api.StackStatus  // as the engine has reported it
	Services []ServiceStanding // the ones that the goal is about
	// TasksOnly means that the goal isn't about the stack's release, whose phase and outcome then mustn't be shown.
	TasksOnly bool
	Reason    string // of the result, or a note on it; it may quote a task
	// AbsentNodes says which service waits for which node, if that is why the goal has failed.
	AbsentNodes []string

	// What goals pass on from one status to the next.
	first      *api.StackStatus
	readySince map[string]time.Time // by the name of a service
	heldSince  time.Time            // since when it only waits for absent nodes
}

// ServiceStanding is how far one service has got toward a goal.
type ServiceStanding struct {
	Result GoalResult
	Status *api.ServiceStatus // as the engine has reported it

	Activity       string                 // what it is doing, in the words of ServiceStatus.State
	Since          *timestamppb.Timestamp // of the activity; nil: unknown
	Reason         string                 // of the activity, unless the stack's reason covers it; it may quote a task
	MonitoredUntil *timestamppb.Timestamp // set while its tasks only have to stay ready
}

// LacksTasks reports whether fewer of its tasks are ready than it should have.
func (s ServiceStanding) LacksTasks() bool { return s.Status.Ready < s.Status.Want }

// HasReadyTask reports whether any of its tasks is ready.
func (s ServiceStanding) HasReadyTask() bool { return s.Status.Ready > 0 }

// MayRecover returns the names of the services that were unhealthy at the end of a rollback, for a cause that it may
// have removed. For example, old tasks that share a folder with the failed ones only pass their checks again later.
func (s Standing) MayRecover() (names []string) {
	if s.TasksOnly || s.Stack.Outcome != api.OutcomeRolledBack {
		return nil
	}
	passing := []string{
		api.CauseStarting, api.CauseTaskUnready, api.CauseTaskSlow, api.CauseTaskFailing, api.CauseSymptom,
		api.CauseUnknown, // an older engine doesn't tell
	}
	for _, svc := range s.Stack.Services {
		if slices.Contains(passing, OfService(s.Stack, svc).Health.Cause.GetCode()) {
			names = append(names, svc.Name)
		}
	}
	return names
}

// standingAsReported returns the standing of a service for a goal that includes its rollout.
func standingAsReported(s *api.ServiceStatus) ServiceStanding {
	return ServiceStanding{
		Result: resultOf(s.Converged, s.Failed), Status: s,
		Activity: s.State, Since: startOfActivity(s), Reason: rollout.Readable(s.Reason),
		MonitoredUntil: s.MonitoredUntil,
	}
}

// standingOfTasks returns the standing of a service for a goal that is only about its tasks.
func standingOfTasks(stack *api.StackStatus, s *api.ServiceStatus) ServiceStanding {
	if !isStateOfRollout(s, stack.Release) {
		return standingAsReported(s)
	}
	switch {
	case s.Want == 0 && s.Running > 0:
		return ServiceStanding{Status: s, Activity: api.ServiceStopping}
	case s.Ready >= s.Want:
		return ServiceStanding{Status: s, Activity: api.ServiceRunning, Result: GoalMet}
	case s.LastFailure != "":
		return ServiceStanding{Status: s, Activity: api.ServiceFailing, Result: GoalFailed, Reason: s.LastFailure}
	case s.Reason == phrase.Reason(s.Rollout): // that doesn't explain why tasks are missing
		return ServiceStanding{Status: s, Activity: api.ServiceScaling}
	}
	return ServiceStanding{Status: s, Activity: api.ServiceScaling, Reason: rollout.Readable(s.Reason)}
}

// isStateOfRollout reports whether the state of a service describes its rollout and not its tasks: the rollout is in
// progress, or it belongs to the newest release and its outcome is shown as the state.
func isStateOfRollout(s *api.ServiceStatus, newestRelease uint64) bool {
	r := s.Rollout
	if r == nil {
		return false
	}
	if r.Outcome == "" {
		return true
	}
	return s.State == r.Outcome && r.Release == newestRelease
}

// startOfActivity returns since when a service has been in its state.
func startOfActivity(s *api.ServiceStatus) *timestamppb.Timestamp {
	if s.State == api.OutcomePaused {
		return s.Rollout.GetEndedAt() // the status dates it from the start of the rollout
	}
	return s.Since
}
