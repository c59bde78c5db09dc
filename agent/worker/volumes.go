package worker

import (
	"context"
	"errors"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/task"
	"orch/engine/api"
)

// Volumes guards the data of tasks. It is implemented by volume.Keeper.
type Volumes interface {
	// Admit returns the claims for a task that may be prepared, or with starting for one that may start. The error is
	// a task.Blocked if the task must wait for its data.
	Admit(ctx context.Context, t *task.Task, starting bool) (map[string]task.Claim, error)
	// Rescan says that the node's volumes may have changed. It doesn't block.
	Rescan()
	// Unordered reports whether it is the agent that deletes volumes with on_remove = "delete".
	Unordered() bool
}

// stage is a point in a task's life at which its volumes are checked or updated.
type stage int

const (
	beforePrepare stage = iota
	beforeStart
	whileRunning
)

// blockage says whether a task waits for its data, and in which step it has found that out.
type blockage int

const (
	notBlocked       blockage = iota
	blockedAtPrepare          // ends with a successful preparation
	blockedAtStart            // never ends: a successful preparation doesn't show that the start will work
)

// admit sets the claims of t, a copy of the actor's task. If the task can't proceed, admit reports why, waits before
// the next attempt and returns false.
func (a *actor) admit(ctx context.Context, t *task.Task, at stage) bool {
	if a.w.Volumes == nil || len(t.Spec.Mounts) == 0 {
		return true
	}
	var err error
	t.Claims, err = a.w.Volumes.Admit(ctx, t, at == beforeStart)
	if ctx.Err() != nil {
		return false
	}
	if task.AsBlocked(err) != "" {
		a.block(ctx, err, at)
		return false
	}
	if err != nil { // the runtime can't list its volumes
		a.update(func(s *api.TaskStatus) { s.State = api.TaskState_TASK_STATE_PREPARING })
		a.reportHostFault(ctx, err)
		return false
	}
	if a.blockage != notBlocked {
		a.update(func(s *api.TaskStatus) { s.FolderMissingSince = nil })
	}
	return true
}

// block reports that a task waits for its data, and waits before the next attempt. The task counts as not prepared, so
// no timeout of a rollout runs. It has no host fault, for which the engine would try another node.
func (a *actor) block(ctx context.Context, err error, at stage) {
	a.rescan()
	if at == beforeStart {
		a.blockage = blockedAtStart
	} else if a.blockage == notBlocked {
		a.blockage = blockedAtPrepare
	}
	a.mu.Lock()
	a.knowledge.Prepared = false
	a.mu.Unlock()
	a.update(func(s *api.TaskStatus) {
		s.State = api.TaskState_TASK_STATE_PREPARING
		s.Message = task.AsBlocked(err).Error()
		s.PreparedAt = nil
		s.HostFaultSince = nil
		if !errors.As(err, new(task.MissingFolder)) {
			s.FolderMissingSince = nil
		} else if s.FolderMissingSince == nil {
			s.FolderMissingSince = timestamppb.Now()
		}
	})
	a.sleep(ctx, retryDelay)
}

// rescan says that the task may have changed its volumes, or found them changed.
func (a *actor) rescan() {
	if a.w.Volumes != nil && len(a.t.Spec.Mounts) > 0 {
		a.w.Volumes.Rescan()
	}
}
