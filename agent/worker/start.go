package worker

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/task"
	"orch/engine/api"
)

// interruptedStartTimeout is how long a runtime may still take to start a task that should stop already.
const interruptedStartTimeout = 30 * time.Second

// start makes one attempt to start a prepared task. agentCtx ends with the agent, and ctx also when the task's desired
// state changes.
func (a *actor) start(agentCtx, ctx context.Context) {
	wanted, loadedID := a.revisions()
	t := *a.t
	t.Files = wanted.Files
	if wanted.ID != loadedID { // the files may have changed since the task was prepared
		if err := a.load(ctx, wanted, nil, false); err != nil {
			a.reportHostFault(ctx, err)
			return
		}
	}
	if a.w.FreePorts != nil {
		a.w.FreePorts(ctx, t.Spec.GetHostPorts())
	}
	// This comes before the sidecars start, because they have the task's mounts, too.
	if err := a.checkOnlyWriter(ctx); err != nil {
		if ctx.Err() == nil {
			a.block(ctx, err, beforeStart)
		}
		return
	}
	if !a.sidecars.start(ctx) {
		return
	}
	endTurn, err := a.awaitTurn(ctx)
	if err != nil {
		return
	}
	defer endTurn()
	if !a.admit(ctx, &t, beforeStart) {
		return
	}
	leave, err := a.w.gate.enter(ctx, a.t, awaitPauses)
	if err != nil {
		return
	}
	// The runtime gets time to complete an interrupted start. If the call were canceled at once, the task could still
	// start after it has been reported as stopped.
	startCtx, cancel := withEndAfter(agentCtx, ctx, interruptedStartTimeout)
	defer cancel()
	seen, err := a.launch(startCtx, ctx, &t)
	leave()
	endTurn() // other tasks must not wait while a failure is handled
	if err != nil {
		a.handleStartError(ctx, err)
		return
	}
	a.reportStarted(seen, startedByThisAgent)
	a.observed = &seen
	a.rescan()
}

// handleStartError reports why the task didn't start. Unless the task itself is at fault, it will be tried again.
func (a *actor) handleStartError(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return // an interruption is no failure of the task
	}
	switch {
	case task.AsBlocked(err) != "":
		a.block(ctx, err, beforeStart)
	case a.isHostFault(ctx, err):
		// A container that failed to start would count as ended.
		if err := a.runtime.Remove(ctx, a.t.ID); err != nil {
			a.w.Logger.Warn("cannot remove a task that did not start", "task", a.t.ID, "error", err)
		}
		a.reportHostFault(ctx, err)
	default:
		a.giveUp(ctx, err.Error())
	}
}

// launch delivers a task's files and starts it, once it has its turn and no pause holds it back.
func (a *actor) launch(startCtx, ctx context.Context, t *task.Task) (task.Observed, error) {
	// Those waits can take minutes, in which the engine may have given up another task with the same data.
	if err := a.checkOnlyWriter(ctx); err != nil {
		return task.Observed{}, err
	}
	if err := a.syncFiles(ctx, t, beforeStart); err != nil {
		return task.Observed{}, err
	}
	return a.runtime.Start(startCtx, t)
}

// origin says how an actor has come by its running task.
type origin int

const (
	startedByThisAgent origin = iota
	adopted                   // it was found running, as after a restart of the agent
)

// reportStarted reports that the task has started and, if it still runs and has nothing to pass, that it is ready.
func (a *actor) reportStarted(seen task.Observed, from origin) {
	a.mu.Lock()
	a.namespace = seen.Namespace
	a.processes = seen.Processes
	a.hasSeenRunning = true
	a.outage = task.Outage{}
	a.mu.Unlock()
	a.update(func(s *api.TaskStatus) {
		recordStart(s, seen)
		s.Adopted = from == adopted
		s.HostFaultSince = nil
		s.ImageVolumes = seen.Unmounted
		check := a.t.Readiness(seen)
		a.recordImageCheck(s, check)
		switch {
		case seen.Phase != task.Running:
			s.State = api.TaskState_TASK_STATE_STARTING
			s.Message = "it exited right after it started"
		case check == nil && !s.Ready && a.watchesPorts(seen) && len(a.ports.awaited) > 0:
			s.State = api.TaskState_TASK_STATE_STARTING
			s.Message = notListening(a.ports.awaited)
		case check == nil:
			s.State = api.TaskState_TASK_STATE_RUNNING
			s.Ready = true
			s.Message = ""
		case !hasStarted(s): // otherwise it was adopted, and keeps its state until its check has a result
			s.State = api.TaskState_TASK_STATE_STARTING
			s.Message = "waiting for its first good health check"
			if s.ImageHealth != nil {
				s.Message += ", which its image declares: " + api.CheckCommand(check)
			}
		}
	})
}

// recordStart copies what identifies a started container or process to the task's status.
func recordStart(s *api.TaskStatus, seen task.Observed) {
	s.RuntimeId = seen.RuntimeID
	s.ImageId = seen.ImageID
	s.ImageContent = seen.ImageContent
	s.Address = seen.Address
	s.StartedAt = timestamppb.New(seen.StartedAt)
}

// recordImageCheck sets s.ImageHealth to the task's readiness check if that comes from its image; a.mu is held.
func (a *actor) recordImageCheck(s *api.TaskStatus, check *api.HealthCheck) {
	if check == a.t.Spec.Health {
		s.ImageHealth = nil
		return
	}
	// The task is ready, but nothing shows that this check has ever passed: an older orch didn't run it, or this is a
	// sidecar, whose stored status doesn't name it. A check that never worked must not take the task out of rotation.
	// It stays out of the status until it passes, so that the next agent treats it as unproven, too.
	if s.Adopted && s.Ready && s.ImageHealth == nil {
		a.unprovenCheck = check
		return
	}
	s.ImageHealth = check
}
