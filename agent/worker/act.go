package worker

import (
	"context"
	"strings"
	"syscall"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// progressEvery is the minimum time between two progress reports of a task's
// preparation, as each one is an entry of the replicated log.
const progressEvery = 2 * time.Second

func (a *actor) prepare(ctx context.Context) {
	if wait := time.Until(a.notBefore); wait > 0 {
		a.rest(ctx, wait)
		return // so that Next is asked again: the task may have to stop
	}
	t := *a.t
	if err := t.CheckSecrets(); err != nil {
		a.giveUp(ctx, err.Error())
		return
	}
	if !a.admit(ctx, &t, false) {
		return
	}
	again := false // a retry: the fault stays the task's message until it starts
	a.update(func(s *api.TaskStatus) {
		if s.State = api.TaskState_TASK_STATE_PREPARING; s.HostFaultSince == nil && !a.blocked {
			s.Message = ""
		} else {
			again = true
		}
	})
	a.sidecars.fetch()
	var last time.Time
	err := a.runtime.Prepare(ctx, &t, func(text string) {
		if now := time.Now(); !again && now.Sub(last) >= progressEvery {
			last = now
			a.note(text)
		}
	})
	if err == nil {
		a.rescan()
	}
	switch {
	case ctx.Err() != nil:
	case task.AsBlocked(err) != "":
		a.block(ctx, err, false)
	case a.isHostFault(ctx, err):
		a.hostFault(ctx, err)
	case err != nil:
		a.giveUp(ctx, err.Error())
	case a.sidecars.prepared(ctx):
		a.mu.Lock()
		a.k.Prepared = true
		a.mu.Unlock()
		if a.blocked = a.blockedAtStart; a.blocked {
			return
		}
		a.update(func(s *api.TaskStatus) { s.PreparedAt, s.Message, s.HostFaultSince = timestamppb.Now(), "", nil })
	}
}

// isHostFault is like task.HostFault. It asks the runtime about a read-only file system, which may be the task's own.
func (a *actor) isHostFault(ctx context.Context, err error) bool {
	if err == nil || !strings.Contains(err.Error(), syscall.EROFS.Error()) {
		return task.HostFault(err)
	}
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	a.w.doubts.Set()
	return task.HostFault(err) || a.runtime.Facts(ctx).Unwritable
}

// hostFault reports the fault of this host that prevents a task from starting, once,
// and waits before the next attempt. Attempts continue as long as the engine assigns
// the task to this node.
func (a *actor) hostFault(ctx context.Context, err error) {
	a.update(func(s *api.TaskStatus) {
		if s.HostFaultSince == nil {
			s.HostFaultSince, s.Message = timestamppb.Now(), err.Error()
		}
	})
	a.rest(ctx, retry)
}

// startWithin is how long a runtime may still take to start a task that should stop already.
const startWithin = 30 * time.Second

// start starts the task. When ctx ends, as something else is desired, the runtime may complete
// the start: a call that is canceled at once could start the task after it was reported as
// stopped. running ends with the agent.
func (a *actor) start(running, ctx context.Context) {
	wanted, has := a.revisions()
	t := *a.t
	if t.Files = wanted.Files; wanted.ID != has { // it may have changed since the task was prepared
		if err := a.load(ctx, wanted, nil); err != nil {
			a.hostFault(ctx, err)
			return
		}
	}
	if a.w.FreePorts != nil {
		a.w.FreePorts(ctx, t.Spec.GetHostPorts())
	}
	if err := a.checkOnlyWriter(ctx); err != nil { // its sidecars may write, too
		if ctx.Err() == nil {
			a.block(ctx, err, true)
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
	if !a.admit(ctx, &t, true) {
		return
	}
	leave, err := a.w.gate.enter(ctx, a.t, false)
	if err != nil {
		return
	}
	running, cancel := context.WithCancel(running)
	defer cancel()
	defer context.AfterFunc(ctx, func() { wake.Sleep(running, startWithin); cancel() })()
	seen, err := a.launch(running, ctx, &t)
	leave()
	endTurn()
	switch {
	case err == nil:
		a.running(seen, false)
		a.observed = &seen
		a.rescan()
	case ctx.Err() != nil:
	case task.AsBlocked(err) != "":
		a.block(ctx, err, true)
	case a.isHostFault(ctx, err):
		// A container that failed to start would count as ended.
		if err := a.runtime.Remove(ctx, a.t.ID); err != nil {
			a.w.Logger.Warn("cannot remove a task that did not start", "task", a.t.ID, "error", err)
		}
		a.hostFault(ctx, err)
	default:
		a.giveUp(ctx, err.Error())
	}
}

// launch delivers a task's files and starts it, once it has its turn and no pause holds it back.
func (a *actor) launch(running, ctx context.Context, t *task.Task) (task.Observed, error) {
	// Those waits can take minutes, in which the engine may have given up another task with the same data.
	if err := a.checkOnlyWriter(ctx); err != nil {
		return task.Observed{}, err
	}
	if err := a.syncFiles(ctx, t, true); err != nil {
		return task.Observed{}, err
	}
	return a.runtime.Start(running, t)
}

// running reports that the task has started and, if it still runs and has no readiness check, that it is ready.
func (a *actor) running(seen task.Observed, adopted bool) {
	a.mu.Lock()
	a.namespace, a.processes, a.attached = seen.Namespace, seen.Processes, true
	a.outage = task.Outage{}
	a.mu.Unlock()
	a.update(func(s *api.TaskStatus) {
		s.RuntimeId, s.ImageId, s.Address, s.Adopted = seen.RuntimeID, seen.ImageID, seen.Address, adopted
		s.StartedAt, s.HostFaultSince, s.ImageContent = timestamppb.New(seen.StartedAt), nil, seen.ImageContent
		check, tried := a.t.Readiness(seen), s.ImageHealth != nil
		if s.ImageVolumes, s.ImageHealth = seen.Unmounted, nil; check != a.t.Spec.Health {
			s.ImageHealth = check
			if adopted && s.Ready && !tried {
				a.unproven, s.ImageHealth = check, nil // the next agent has to know, too
			}
		}
		if seen.Phase != task.Running {
			s.State, s.Message = api.TaskState_TASK_STATE_STARTING, "it exited right after it started"
		} else if check == nil {
			s.State, s.Ready, s.Message = api.TaskState_TASK_STATE_RUNNING, true, ""
		} else if s.State < api.TaskState_TASK_STATE_STARTING {
			s.State, s.Message = api.TaskState_TASK_STATE_STARTING, "waiting for its first good health check"
			if s.ImageHealth != nil {
				s.Message += ", which its image declares: " + api.CheckCommand(check)
			}
		}
	})
}

// result returns the final state of an ended task, and its message. A server exits with code 0 when Docker or the host
// shuts down, too. That has to count as a failure, or restart("on-failure") would never bring it back.
func (a *actor) result(ctx context.Context, k task.Knowledge, seen task.Observed) (api.TaskState, string, error) {
	state, text := task.End(k, seen)
	if state != api.TaskState_TASK_STATE_COMPLETE || a.t.Job {
		return state, text, nil
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	started, err := a.runtime.Started(ctx)
	if seen.EndedAt.Before(started) {
		return api.TaskState_TASK_STATE_FAILED, text + " when its host or runtime shut down", err
	}
	return state, text, err
}

func (a *actor) stop(ctx context.Context) {
	a.update(func(s *api.TaskStatus) { s.State, s.Ready, s.Message = api.TaskState_TASK_STATE_STOPPING, false, "" })
	if err := a.thawAndStop(ctx); err != nil && ctx.Err() == nil {
		a.note("cannot stop it: " + err.Error())
		a.rest(ctx, retry)
	}
}
