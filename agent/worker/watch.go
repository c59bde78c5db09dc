package worker

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/task"
	"orch/engine/api"
)

// checkKind tells a task's two health checks apart, and is the index of their results.
type checkKind int

const (
	readinessCheck checkKind = iota
	livenessCheck
	checkKinds // how many there are
)

// monitors are the goroutines that accompany a running task.
type monitors struct {
	sync.WaitGroup
	ctx      context.Context
	cancel   context.CancelFunc
	failures chan string // why the task has to end
}

// maxFailures is how many monitors can end a task: its liveness check, keepFiles and the supervisor of its sidecars.
// Only the first failure is read, and the others must not block.
const maxFailures = 3

// fail ends all monitors, so that watch stops the task.
func (m *monitors) fail(reason string) {
	m.failures <- reason
	m.cancel()
}

// start runs a monitor that returns why the task has to end, or "" once its context ends.
func (m *monitors) start(monitor func(context.Context) string) {
	m.Go(func() {
		if reason := monitor(m.ctx); reason != "" {
			m.fail(reason)
		}
	})
}

// watch looks after the health, files and sidecars of a running task until the task ends or ctx does.
func (a *actor) watch(ctx context.Context, seen task.Observed) {
	if !a.hasReportedStart(seen) {
		a.reportStarted(seen, adopted)
		a.resync.Set()
	}
	during, cancel := context.WithCancel(ctx)
	defer cancel()
	m := &monitors{ctx: during, cancel: cancel, failures: make(chan string, maxFailures)}
	a.startChecks(m, seen)
	if wanted, _ := a.revisions(); wanted.ID != "" {
		m.Go(func() { a.keepReloading(during) })
	}
	if a.syncer() != nil && !a.w.isInner() {
		m.start(a.keepFiles)
	}
	if a.sidecars != nil {
		m.start(a.sidecars.supervise)
	}
	exited, err := a.runtime.Wait(during, a.t.ID)
	wasCanceled := during.Err() != nil
	cancel()
	m.Wait() // no health report may follow what is reported below
	if ctx.Err() != nil {
		return // the desired state has changed, or the agent is shutting down
	}
	switch {
	case wasCanceled: // by a monitor, since ctx hasn't ended
		a.stopAndFail(ctx, <-m.failures)
	case err != nil:
		a.reportRuntimeError(ctx, err)
	default:
		a.observed = &exited
	}
}

// hasReportedStart reports whether this agent has already reported the start of the container or process.
func (a *actor) hasReportedStart(seen task.Observed) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return hasStarted(a.status) && a.status.RuntimeId == seen.RuntimeID && a.attached
}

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

// sinceStart returns a check with what is left of its start period for a task that has started at a time.
func sinceStart(h *api.HealthCheck, started time.Time) *api.HealthCheck {
	h = proto.CloneOf(h)
	if left := time.Until(started.Add(h.StartPeriod.AsDuration())); left > 0 {
		h.StartPeriod = durationpb.New(left)
	} else {
		h.StartPeriod = nil
	}
	return h
}

// afterPass returns a check without its start period if it has passed before, as for an earlier run of the agent.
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
		defer a.wakeSharers() // after the update, which hasBroken has to see
	}
	a.update(func(s *api.TaskStatus) {
		if s.State > api.TaskState_TASK_STATE_RUNNING {
			return // a task that is stopping must not become ready again
		}
		if h == (Health{}) {
			return // no probe could run yet
		}
		if h.Healthy && a.unproven != nil {
			s.ImageHealth = a.unproven
			a.unproven = nil
		}
		if h.Healthy {
			s.Ready = true
		} else if h.GivenUp && a.unproven == nil {
			s.Ready = false
		}
		s.Slow = h.Slow
		s.Message = "health check failed: " + h.Reason
		if s.ImageHealth != nil {
			s.Message = "its image's health check failed: " + h.Reason
		}
		if h.Healthy {
			s.State, s.Message = api.TaskState_TASK_STATE_RUNNING, ""
		}
	})
}

// stopAndFail stops a running task that failed its liveness check, or lost a sidecar. Its state becomes
// FAILED, so that the restart policy applies.
func (a *actor) stopAndFail(ctx context.Context, reason string) {
	a.w.Logger.Info("stopping a task that can't continue", "task", a.t.ID, "reason", a.conceal(reason))
	err := a.thawAndStop(ctx)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		a.setMessage("cannot stop it: " + err.Error())
		a.rest(ctx, retryDelay)
		return
	}
	a.giveUp(ctx, reason)
}
