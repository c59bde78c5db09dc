package worker

import (
	"context"
	"sync"

	"orch/agent/task"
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
		a.rescan()            // an earlier agent may not have recorded the folders that it reads
		a.filesOutdated.Set() // a task that shares its volumes may have ended while no agent was running
	}
	during, cancel := context.WithCancel(ctx)
	defer cancel()
	m := &monitors{ctx: during, cancel: cancel, failures: make(chan string, maxFailures)}
	a.startChecks(m, seen)
	if a.watchesPorts(seen) {
		m.Go(func() { a.watchPorts(during, seen) })
	}
	if wanted, _ := a.revisions(); wanted.ID != "" {
		m.Go(func() { a.keepReloading(during) })
	}
	if a.syncer() != nil && !a.w.isInner() { // a sidecar's task looks after the volumes that they share
		m.start(a.keepFiles)
	}
	if finder := a.hiddenFilesFinder(); finder != nil {
		m.Go(func() { a.reportHiddenFiles(during, finder) })
	}
	if a.t.HasFilesOfSlot() {
		m.Go(func() { a.keepWrittenFiles(during) })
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
	return hasStarted(a.status) && a.status.RuntimeId == seen.RuntimeID && a.hasSeenRunning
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
		a.sleep(ctx, retryDelay)
		return
	}
	a.giveUp(ctx, reason)
}
