package worker

import (
	"context"
	"time"

	"orch/agent/task"
	"orch/engine/api"
)

// While a runtime is down or hangs, an actor's calls fail or block, and continue once it is back. Meanwhile a second
// goroutine of the actor finds out what it can without the runtime, and reports that instead of the last known state.

const (
	// answerTimeout is how long a runtime may take to answer a query.
	answerTimeout = 5 * time.Second
	// factsTimeout is how long a runtime may take for its facts. It notices sooner by itself if it hangs.
	factsTimeout = 30 * time.Second
	// inspectTimeout is how long a runtime that answers other queries may take to find one task.
	inspectTimeout = 30 * time.Second
)

// Doubts returns a channel that receives a value when Facts should be called soon, as tasks can't reach their runtime.
func (w *Worker) Doubts() <-chan struct{} { return w.doubts.C() }

// setOutages tells the tasks which runtimes are unusable.
func (w *Worker) setOutages(facts []*api.RuntimeFacts) {
	if w.inner != nil {
		w.inner.setOutages(facts)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range facts {
		if w.outages[f.Name].GetError() == f.Error {
			continue
		}
		w.outages[f.Name] = f
		for _, a := range w.actors {
			a.doubt.Set()
		}
		if f.Error == "" {
			w.sweep(nil) // the last one couldn't list or remove anything
		}
	}
}

// outageReason returns why the task's runtime can't be asked about it, or "".
func (a *actor) outageReason() string {
	a.w.mu.Lock()
	outage := a.w.outages[a.t.Spec.Runtime]
	a.w.mu.Unlock()
	a.mu.Lock()
	defer a.mu.Unlock()
	// A disk that takes no writes only matters here if the actor may hang on it, before it has found a fault itself.
	isObserved := outage.GetUnwritable() && (hasStarted(a.status) || a.status.HostFaultSince != nil)
	if outage.GetError() == "" || isObserved {
		return a.inspectError
	}
	return outage.Error
}

// setInspectError records the error of the actor's latest attempt to observe its task, which may be nil.
func (a *actor) setInspectError(err error) {
	text := ""
	if err != nil {
		text = err.Error()
		a.w.doubts.Set()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.inspectError != text {
		a.inspectError = text
		a.doubt.Set()
	}
}

// inspect is like Runtime.Inspect, but fails if the runtime hangs.
func (a *actor) inspect(ctx context.Context, timeout time.Duration) (task.Observed, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return a.runtime.Inspect(ctx, a.t.ID)
}

// isAnswered reports whether the runtime answers now. A command that timed out says nothing about the task otherwise.
func (a *actor) isAnswered(ctx context.Context) bool {
	if a.outageReason() != "" {
		return false
	}
	_, err := a.inspect(ctx, answerTimeout)
	return err == nil
}

// watchOutages reports the task during each outage of its runtime, until ctx ends.
func (a *actor) watchOutages(ctx context.Context) {
	for ctx.Err() == nil {
		if reason := a.outageReason(); reason != "" && !hasEnded(a.lastKnown()) {
			a.reportOutage(ctx, reason)
			continue
		}
		select {
		case <-ctx.Done():
		case <-a.doubt.C():
		}
	}
}

// reportOutage reports the task by its signs until the runtime answers again, or the task starts or ends.
func (a *actor) reportOutage(ctx context.Context, reason string) {
	ctx, cancel := context.WithCancel(ctx)
	w := a.newWitness(ctx)
	defer w.checks.Wait()
	defer cancel()
	for ctx.Err() == nil && a.setOutage(reason, w) {
		a.w.doubts.Set()
		select {
		case <-ctx.Done():
		case <-a.doubt.C():
		case <-time.After(retryDelay):
		}
		a.cancelUnstarted()
		if latest := a.outageReason(); latest != "" {
			reason = latest
			continue
		}
		seen, err := a.inspect(ctx, answerTimeout)
		if err != nil {
			continue
		}
		// The task has ended during the outage. Its last known status may say that it is ready, so the outage stays in
		// effect until the actor has reported the end.
		if w.started && seen.Phase != task.Running {
			w.died = true
			continue
		}
		a.setOutage("", w)
		return
	}
}

// setOutage reports the task as w sees it or, without a reason, as its actor does. It returns false if the task has
// started or ended since w began.
func (a *actor) setOutage(reason string, w *witness) bool {
	signs := w.collectSigns()
	a.mu.Lock()
	current := !hasEnded(a.status) && hasStarted(a.status) == w.started
	signs.ToStop = a.knowledge.Desired == api.TaskDesired_TASK_DESIRED_STOP
	var next task.Outage
	if current && reason != "" {
		next.Reason = reason
		next.Drained = signs.ToStop && a.knowledge.Drained
		if !signs.Runs() {
			next.Alive = signs.Alive
			next.Unobserved = a.outage.Unobserved
			if next.Unobserved.IsZero() {
				next.Unobserved = time.Now()
				a.dropRoles()
			}
		}
	}
	changed := next != a.outage
	a.outage = next
	a.reported = a.reported || changed
	a.mu.Unlock()
	if changed {
		a.announce()
	}
	return current
}

// cancelUnstarted reports a task as stopped if it is to stop and no attempt was made to start it. That needs no
// runtime, and lets its successor start on another node.
func (a *actor) cancelUnstarted() {
	a.mu.Lock()
	cancel := a.knowledge.Desired == api.TaskDesired_TASK_DESIRED_STOP && !a.tried && !hasStarted(a.status)
	a.givenUp = a.givenUp || cancel
	a.mu.Unlock()
	if cancel {
		a.finish(api.TaskState_TASK_STATE_STOPPED, "", task.Observed{})
	}
}

// lastKnown returns the task's status without regard to an outage.
func (a *actor) lastKnown() *api.TaskStatus {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.status
}

func hasStarted(s *api.TaskStatus) bool { return s.GetState() >= api.TaskState_TASK_STATE_STARTING }
