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

// watch runs the health checks of a running task until the task ends or ctx does.
func (a *actor) watch(ctx context.Context, seen task.Observed) {
	a.mu.Lock()
	known := a.status.State >= api.TaskState_TASK_STATE_STARTING && a.status.RuntimeId == seen.RuntimeID && a.attached
	a.mu.Unlock()
	if !known {
		a.running(seen, true)
		a.resync.Set()
	}
	during, cancel := context.WithCancel(ctx)
	defer cancel()
	var checks sync.WaitGroup
	exec := a.checkCommand(during)
	failed := make(chan string, 3) // why the task has to end
	liveness := func(h Health) {
		a.warn(1, h)
		if h.GivenUp && during.Err() == nil {
			failed <- "failed its liveness check: " + h.Reason
			cancel()
		}
	}
	check := func(h *api.HealthCheck, report func(Health)) {
		checks.Go(func() { a.check(during, sinceStart(h, seen.StartedAt), seen.Address, exec, report) })
	}
	ready, live := a.t.Readiness(seen), a.t.Spec.Liveness
	a.mu.Lock()
	wasReady := a.status.Ready
	a.mu.Unlock()
	if ready != nil && proto.Equal(ready, live) { // one check does for both
		check(afterPass(ready, wasReady), func(h Health) { a.readiness(h); liveness(h) })
	} else {
		if ready != nil {
			check(afterPass(ready, wasReady), a.readiness)
		}
		if live != nil {
			check(live, liveness)
		}
	}
	if wanted, _ := a.revisions(); wanted.ID != "" {
		checks.Go(func() { a.reloads(during) })
	}
	supervise := func(until func(context.Context) string) {
		checks.Go(func() {
			if why := until(during); why != "" {
				failed <- why
				cancel()
			}
		})
	}
	if a.syncer() != nil && a.w.inner != nil {
		supervise(a.keepFiles)
	}
	if a.sidecars != nil {
		supervise(a.sidecars.tend)
	}
	ended, err := a.runtime.Wait(during, a.t.ID)
	given := during.Err() != nil
	cancel()
	checks.Wait() // no health report may follow what is reported below
	switch {
	case ctx.Err() != nil:
	case given:
		a.end(ctx, <-failed)
	case err != nil:
		a.runtimeFailed(ctx, err)
	default:
		a.observed = &ended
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

// readiness applies the result of the readiness check. A task that was ready when this agent started stays so until the
// check has failed as often as it allows, as with an agent that has seen its successes.
func (a *actor) readiness(h Health) {
	a.warn(0, h)
	if h.GivenUp {
		defer a.wakeSharers()
	}
	a.update(func(s *api.TaskStatus) {
		if s.State > api.TaskState_TASK_STATE_RUNNING || h == (Health{}) { // no probe could run yet
			return
		}
		if h.Healthy && a.unproven != nil {
			s.ImageHealth, a.unproven = a.unproven, nil
		}
		s.Ready, s.Slow = h.Healthy || s.Ready && (!h.GivenUp || a.unproven != nil), h.Slow
		s.Message = "health check failed: " + h.Reason
		if s.ImageHealth != nil {
			s.Message = "its image's health check failed: " + h.Reason
		}
		if h.Healthy {
			s.State, s.Message = api.TaskState_TASK_STATE_RUNNING, ""
		}
	})
}

// end stops a running task that failed its liveness check, or lost a sidecar. Its state becomes
// FAILED, so that the restart policy applies.
func (a *actor) end(ctx context.Context, reason string) {
	a.w.Logger.Info("stopping a task that can't continue", "task", a.t.ID, "reason", a.conceal(reason))
	switch err := a.thawAndStop(ctx); {
	case ctx.Err() != nil:
	case err != nil:
		a.note("cannot stop it: " + err.Error())
		a.rest(ctx, retry)
	default:
		a.giveUp(ctx, reason)
	}
}
