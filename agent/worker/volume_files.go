package worker

import (
	"context"
	"slices"
	"time"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// A volume that follows a Compose project has the files of the task that has started last and hasn't ended. So when a
// new version fails beside the old one, the old one gets its files back.

// filesSyncer is a Runtime whose volumes may have files from a Compose project or an image.
type filesSyncer interface {
	// SyncFiles delivers a project's edits to the volumes of a task, and returns the files that those still lack.
	SyncFiles(ctx context.Context, t *task.Task, isRunning bool) ([]*api.StaleFiles, error)
}

// syncTimeout limits SyncFiles, which reads an image's files. After that, the task's status says that it has failed.
const syncTimeout = time.Minute

// syncer returns the task's runtime if the task has such volumes, or else nil.
func (a *actor) syncer() filesSyncer {
	if a.runtime == nil || a.t.Console || !slices.ContainsFunc(a.t.Spec.Mounts, a.t.HasSource) {
		return nil
	}
	s, _ := a.runtime.(*timed).Runtime.(filesSyncer)
	return s
}

// syncFiles calls SyncFiles for t, a copy of the actor's task whose Claims are set. For a running task, it does nothing
// while a task that has started later shares a volume, or it would overwrite that task's newer files.
func (a *actor) syncFiles(ctx context.Context, t *task.Task, at stage) error {
	if a.syncer() == nil {
		return nil
	}
	unlock, err := a.w.syncing.Lock(ctx, t.Stack)
	if err != nil {
		return err
	}
	defer unlock()
	isLater := func(other *actor) bool { return other.filesSince.After(a.filesSince) && !other.isOver() }
	if at == beforeStart {
		a.filesSince = time.Now()
	} else if slices.ContainsFunc(a.sharers(), isLater) {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	stale, err := a.syncer().SyncFiles(limited, t, at == whileRunning)
	if err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	a.update(func(*api.TaskStatus) { a.stale = stale }) // update holds a.mu, and copies them to the status
	return nil
}

// keepFiles syncs the files of a running task whenever it is asked to, until ctx ends. It returns why the task has to
// end, or "".
func (a *actor) keepFiles(ctx context.Context) (why string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a.filesOutdated.Each(ctx, func() {
		others := a.sharers()
		if i := slices.IndexFunc(others, a.hasBrokenPredecessor); i >= 0 {
			why = "its health check fails with the project's edits, and so does the check of " + others[i].t.ID
			cancel()
			return
		}
		if err := a.resyncFiles(ctx); err != nil {
			a.w.Logger.Warn("cannot update the files in a task's volumes; retrying", "task", a.t.ID, "error", err)
			a.filesOutdated.Set()
			wake.Sleep(ctx, retryDelay)
		}
	})
	return why
}

// resyncFiles syncs the files of the running task, with its current claims.
func (a *actor) resyncFiles(ctx context.Context) error {
	t := *a.t
	if a.w.Volumes != nil {
		claims, err := a.w.Volumes.Admit(ctx, &t, false)
		if err != nil {
			return err
		}
		t.Claims = claims
	}
	return a.syncFiles(ctx, &t, whileRunning)
}

// hasBrokenPredecessor reports whether an earlier task of the service has turned unhealthy since this one brought other
// files, and this one isn't healthy either. This task then has to end by itself: a rollback would wait for the earlier
// one to be healthy, which only gets its files back once this one has ended.
func (a *actor) hasBrokenPredecessor(old *actor) bool {
	a.mu.Lock()
	isHealthy := a.healthy
	preparedAt := a.status.PreparedAt.AsTime()
	a.mu.Unlock()
	if isHealthy || old.t.Service != a.t.Service {
		return false
	}
	old.mu.Lock()
	defer old.mu.Unlock()
	isFailing := old.status.State == api.TaskState_TASK_STATE_RUNNING && !old.healthy && !old.slow
	failedAfterwards := old.status.StartedAt.AsTime().Before(preparedAt) && old.failedAt.After(preparedAt)
	hasSameFiles := func(m, o *api.Mount) bool { return m.Files == o.Files }
	return isFailing && failedAfterwards && !slices.EqualFunc(a.t.Spec.Mounts, old.t.Spec.Mounts, hasSameFiles)
}

// wakeSharers wakes keepFiles for the tasks that share a project's volume with this one and, if there are any, for this
// one too. hasBrokenPredecessor depends on the health of two tasks, and either of them may be the last to fail.
func (a *actor) wakeSharers() {
	for _, other := range a.sharers() {
		other.filesOutdated.Set()
		a.filesOutdated.Set()
	}
}

// sharers returns the other tasks that mount one of this task's volumes with a project's files.
func (a *actor) sharers() []*actor {
	if a.syncer() == nil {
		return nil
	}
	a.w.mu.Lock()
	defer a.w.mu.Unlock()
	var sharers []*actor
	for _, other := range a.w.actors {
		isShared := func(m *api.Mount) bool { return other.t.ProjectVolume(m) != nil }
		if other != a && other.t.Stack == a.t.Stack && slices.ContainsFunc(a.t.Spec.Mounts, isShared) {
			sharers = append(sharers, other)
		}
	}
	return sharers
}
