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
	// responseTimeout is how long a runtime may take to answer a query.
	responseTimeout = 5 * time.Second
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
			a.outageChanged.Set()
		}
		if f.Error == "" {
			w.sweep(nil) // the outage has ended, and a sweep during it couldn't list or remove anything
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
	if outage.GetError() == "" {
		return a.inspectError
	}
	// A runtime whose disk takes no writes still responds, so the actor can observe a started task, or report the
	// fault itself. Only an actor that has done neither may be hanging on the disk, and needs a witness.
	reportsItself := hasStarted(a.status) || a.status.HostFaultSince != nil
	if outage.Unwritable && reportsItself {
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
		a.outageChanged.Set()
	}
}

// inspect is like Runtime.Inspect, but fails if the runtime hangs.
func (a *actor) inspect(ctx context.Context, timeout time.Duration) (task.Observed, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return a.runtime.Inspect(ctx, a.t.ID)
}

// isRuntimeResponsive reports whether the runtime responds at the moment. If it doesn't, a command that has timed
// out says nothing about the task.
func (a *actor) isRuntimeResponsive(ctx context.Context) bool {
	if a.outageReason() != "" {
		return false
	}
	_, err := a.inspect(ctx, responseTimeout)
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
		case <-a.outageChanged.C():
		}
	}
}

// reportOutage reports what a witness finds out about the task, until the runtime responds again, or the task starts or
// ends.
func (a *actor) reportOutage(ctx context.Context, reason string) {
	ctx, cancel := context.WithCancel(ctx)
	w := a.newWitness(ctx)
	defer w.checks.Wait()
	defer cancel()
	for ctx.Err() == nil {
		if isCurrent := a.setOutage(reason, w); !isCurrent {
			return // watchOutages starts over with a new witness, unless the task has ended
		}
		a.w.doubts.Set() // the agent then polls the runtime, and notices soon when it is back
		select {
		case <-ctx.Done():
		case <-a.outageChanged.C():
		case <-time.After(retryDelay):
		}
		a.cancelUnstarted()
		if latest := a.outageReason(); latest != "" {
			reason = latest
			continue
		}
		seen, err := a.inspect(ctx, responseTimeout)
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
func (a *actor) setOutage(reason string, w *witness) (isCurrent bool) {
	signs := w.collectSigns()
	a.mu.Lock()
	isCurrent = !hasEnded(a.status) && hasStarted(a.status) == w.started
	signs.ToStop = a.knowledge.Desired == api.TaskDesired_TASK_DESIRED_STOP
	var next task.Outage
	if isCurrent && reason != "" {
		next = a.outageFor(reason, signs)
	}
	// From here on, nothing shows that the task runs. It may lose a role unnoticed, as when a primary is replaced.
	if a.outage.Unobserved.IsZero() && !next.Unobserved.IsZero() {
		a.dropRoles()
	}
	changed := next != a.outage
	a.outage = next
	if changed {
		a.isOwnStatus = true // or an agent that starts during an outage would report nothing
	}
	a.mu.Unlock()
	if changed {
		a.announce()
	}
	return isCurrent
}

// outageFor describes the outage of a task that gives these signs of life; a.mu is held.
func (a *actor) outageFor(reason string, signs task.Signs) task.Outage {
	outage := task.Outage{Reason: reason, Drained: signs.ToStop && a.knowledge.Drained}
	if signs.Runs() {
		return outage
	}
	outage.Alive = signs.Alive
	outage.Unobserved = a.outage.Unobserved
	if outage.Unobserved.IsZero() {
		outage.Unobserved = time.Now()
	}
	return outage
}

// cancelUnstarted reports a task as stopped if it is to stop and no attempt was made to start it. That needs no
// runtime, and lets its successor start on another node.
func (a *actor) cancelUnstarted() {
	a.mu.Lock()
	isUnstarted := !a.mayHaveStarted && !hasStarted(a.status)
	canCancel := isUnstarted && a.knowledge.Desired == api.TaskDesired_TASK_DESIRED_STOP
	if canCancel {
		// The runtime hasn't confirmed the end, so other writers on this node still wait for it; see mayStillWrite.
		a.givenUp = true
	}
	a.mu.Unlock()
	if canCancel {
		a.finish(api.TaskState_TASK_STATE_STOPPED, "", task.Observed{})
	}
}

// lastKnown returns the task's status without regard to an outage.
func (a *actor) lastKnown() *api.TaskStatus {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.status
}
