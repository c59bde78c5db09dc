package worker

import (
	"context"
	"strings"
	"syscall"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/task"
	"orch/engine/api"
)

// progressInterval is the minimum time between two progress reports of a task's
// preparation, as each one is an entry of the replicated log.
const progressInterval = 2 * time.Second

// prepare makes one attempt to provide what the task and its sidecars need in order to start.
func (a *actor) prepare(ctx context.Context) {
	if wait := time.Until(a.notBefore); wait > 0 {
		a.sleep(ctx, wait)
		return // so that Next is asked again: the task may have to stop
	}
	t := *a.t
	if err := t.CheckSecrets(); err != nil {
		a.giveUp(ctx, err.Error())
		return
	}
	if !a.admit(ctx, &t, beforePrepare) {
		return
	}
	showProgress := a.reportPreparing()
	a.sidecars.prepare() // their images are pulled at the same time
	err := a.runtime.Prepare(ctx, &t, showProgress)
	if err == nil {
		a.rescan()
		err = a.checkRoomIfHeld()
	}
	if ctx.Err() != nil {
		return // an interruption is no failure of the task
	}
	switch {
	case task.AsBlocked(err) != "":
		a.block(ctx, err, beforePrepare)
	case a.isHostFault(ctx, err):
		a.reportHostFault(ctx, err)
	case err != nil:
		a.giveUp(ctx, err.Error())
	default:
		if a.sidecars.awaitPrepared(ctx) {
			a.markPrepared()
		}
	}
}

// checkRoomIfHeld returns a host fault if a held task couldn't start for lack of space. Once it is prepared, the engine
// stops the task that it replaces, and no rollback could start that one again either. Any other task may as well try.
func (a *actor) checkRoomIfHeld() error {
	a.mu.Lock()
	isHeld := a.knowledge.Hold
	a.mu.Unlock()
	isSidecar := task.MainID(a.t.ID) != a.t.ID // it is always prepared on hold, and replaces nothing by itself
	if !isHeld || isSidecar {
		return nil
	}
	if err := a.runtime.CheckRoom(); err != nil {
		return task.OfHost(err)
	}
	return nil
}

// reportPreparing reports that a preparation begins, and returns the function that reports its progress. A retry shows
// no progress, so that the task's message keeps saying why the last attempt failed.
func (a *actor) reportPreparing() (showProgress func(string)) {
	isRetry := false
	a.update(func(s *api.TaskStatus) {
		s.State = api.TaskState_TASK_STATE_PREPARING
		isRetry = s.HostFaultSince != nil || a.blockage != notBlocked
		if !isRetry {
			s.Message = ""
		}
	})
	var lastShown time.Time
	return func(text string) {
		if now := time.Now(); !isRetry && now.Sub(lastShown) >= progressInterval {
			lastShown = now
			a.setMessage(text)
		}
	}
}

// markPrepared lets the task proceed to its start.
func (a *actor) markPrepared() {
	a.mu.Lock()
	a.knowledge.Prepared = true
	a.mu.Unlock()
	// A task whose start is blocked is prepared again before each attempt. If that were reported, its status would
	// alternate between prepared and waiting every second.
	if a.blockage == blockedAtStart {
		return
	}
	a.blockage = notBlocked
	a.update(func(s *api.TaskStatus) {
		s.PreparedAt = timestamppb.Now()
		s.Message = ""
		s.HostFaultSince = nil
		s.FolderMissingSince = nil // an earlier agent may have reported that
	})
}

// isHostFault is like task.IsHostFault. A read-only file system may be a failing disk or one of the task's own
// read-only mounts. The error is the same, so the runtime has to check its disk.
func (a *actor) isHostFault(ctx context.Context, err error) bool {
	if err == nil || !strings.Contains(err.Error(), syscall.EROFS.Error()) {
		return task.IsHostFault(err)
	}
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	a.w.doubts.Set() // if it is the disk, the node's facts should say so soon
	return task.IsHostFault(err) || a.runtime.Facts(ctx).Unwritable
}

// reportHostFault reports the fault of this host that prevents a task from starting, once,
// and waits before the next attempt. Attempts continue as long as the engine assigns
// the task to this node.
func (a *actor) reportHostFault(ctx context.Context, err error) {
	a.update(func(s *api.TaskStatus) {
		if s.HostFaultSince == nil {
			s.HostFaultSince, s.Message = timestamppb.Now(), err.Error()
		}
	})
	a.sleep(ctx, retryDelay)
}
