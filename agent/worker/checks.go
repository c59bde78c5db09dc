package worker

import (
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/task"
	"orch/engine/api"
)

// startChecks starts the task's readiness and liveness checks.
func (a *actor) startChecks(m *monitors, seen task.Observed) {
	exec := a.checkCommand(m.ctx)
	startCheck := func(check *api.HealthCheck, report func(Health)) {
		m.Go(func() { a.check(m.ctx, sinceStart(check, seen.StartedAt), seen.Address, exec, report) })
	}
	readiness := a.t.Readiness(seen)
	liveness := a.t.Spec.Liveness
	wasReady := a.lastKnown().Ready
	if readiness != nil && proto.Equal(readiness, liveness) { // one series of probes serves both
		startCheck(afterPass(readiness, wasReady), func(h Health) {
			a.applyReadiness(h)
			a.applyLiveness(m, h)
		})
		return
	}
	if readiness != nil {
		startCheck(afterPass(readiness, wasReady), a.applyReadiness)
	}
	if liveness != nil {
		startCheck(liveness, func(h Health) { a.applyLiveness(m, h) })
	}
}

// applyLiveness ends the task once its liveness check has failed as often as it allows.
func (a *actor) applyLiveness(m *monitors, h Health) {
	a.setWarning(livenessCheck, h)
	if h.GivenUp && m.ctx.Err() == nil {
		m.fail("failed its liveness check: " + h.Reason)
	}
}

// sinceStart returns a check whose start period is shortened by the time since the task started. Otherwise, each
// restart of the check, as by a new agent, would excuse a broken task for another whole period.
func sinceStart(h *api.HealthCheck, started time.Time) *api.HealthCheck {
	h = proto.CloneOf(h)
	if left := time.Until(started.Add(h.StartPeriod.AsDuration())); left > 0 {
		h.StartPeriod = durationpb.New(left)
	} else {
		h.StartPeriod = nil
	}
	return h
}

// afterPass returns a check without its start period if it has passed before. The first success ends that period, but a
// check that is restarted, as by a new agent, hasn't seen it.
func afterPass(h *api.HealthCheck, hasPassed bool) *api.HealthCheck {
	if hasPassed {
		h = proto.CloneOf(h)
		h.StartPeriod = nil
	}
	return h
}

// applyReadiness applies the result of the readiness check. A task that was ready when this agent started stays so
// until the check has failed as often as it allows, as with an agent that has seen its successes.
func (a *actor) applyReadiness(h Health) {
	a.setWarning(readinessCheck, h)
	if h.GivenUp {
		defer a.wakeSharers() // after the update, which hasBrokenPredecessor has to see
	}
	a.update(func(s *api.TaskStatus) {
		if s.State > api.TaskState_TASK_STATE_RUNNING {
			return // a task that is stopping must not become ready again
		}
		if h == (Health{}) {
			return // no probe could run yet
		}
		s.Slow = h.Slow
		if h.Healthy {
			a.recordPassedCheck(s)
		} else {
			a.recordFailedCheck(s, h)
		}
	})
}

// recordPassedCheck makes the task ready; a.mu is held.
func (a *actor) recordPassedCheck(s *api.TaskStatus) {
	if a.unprovenCheck != nil {
		s.ImageHealth = a.unprovenCheck
		a.unprovenCheck = nil
	}
	s.State = api.TaskState_TASK_STATE_RUNNING
	s.Ready = true
	s.Message = ""
}

// recordFailedCheck says why the check fails, and makes the task unready once its retries are used up; a.mu is held.
func (a *actor) recordFailedCheck(s *api.TaskStatus, h Health) {
	if h.GivenUp && a.unprovenCheck == nil {
		s.Ready = false
	}
	s.Message = "health check failed: " + h.Reason
	if s.ImageHealth != nil {
		s.Message = "its image's health check failed: " + h.Reason
	}
}
