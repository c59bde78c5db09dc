package worker

import (
	"context"
	"time"

	"orch/agent/logs/logarchive"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// When logs are archived, and why, is in agent/logs/logarchive/DESIGN.md.
const (
	archiveTimeout = 2 * time.Minute // for one attempt, including the wait for its turn
	allLines       = -1              // as in task.LogOptions.Tail
	salvagedLines  = 5000            // lines of a log that can't be archived whole
	hurryTimeout   = time.Second     // for those lines, once another task waits for the id
)

// archive copies the whole log of an ended task. It waits for other copies from the same runtime.
func (w *Worker) archive(ctx context.Context, r Runtime, t logarchive.Task) error {
	if !w.Archive.Wants(t.Key) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, archiveTimeout)
	defer cancel()
	unlock, err := w.archiving.Lock(ctx, r.Name())
	if err != nil {
		return err
	}
	defer unlock()
	return w.Archive.Save(ctx, t, r, allLines)
}

// salvageLog archives as much as it can of the log of a task that is about to be removed. unhurried ends when another
// task waits for the id. It returns false if the agent ends first: the task must stay for the next one.
func (w *Worker) salvageLog(ctx, unhurried context.Context, r Runtime, t logarchive.Task) bool {
	whole, cancel := withEndAfter(ctx, unhurried, 0)
	defer cancel()
	if unhurried.Err() == nil {
		if err := w.archive(whole, r, t); err == nil {
			return ctx.Err() == nil
		}
	}
	if ctx.Err() != nil {
		return false
	}
	// There is no time for the whole log, or copying it has failed. Its last lines are better than nothing.
	tail, cancel := withEndAfter(ctx, unhurried, hurryTimeout)
	defer cancel()
	tail, cancel = context.WithTimeout(tail, archiveTimeout)
	defer cancel()
	if err := w.Archive.Save(tail, t, r, salvagedLines); err != nil && ctx.Err() == nil {
		w.Logger.Warn("cannot archive the log of a task", "task", t.ID, "error", err)
	}
	return ctx.Err() == nil
}

// withEndAfter returns a context that also ends a grace period after another one.
func withEndAfter(ctx, other context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(other, func() { wake.Sleep(ctx, grace); cancel() })
	return ctx, func() { stop(); cancel() }
}

// expectLog records that the runtime holds, or is about to hold, the log of the actor's task.
func (a *actor) expectLog() {
	if !a.hasLog(a.t.ID) {
		return
	}
	if err := a.w.Archive.Expect(a.logged); err != nil {
		a.w.Logger.Warn("cannot record a task in the log archive", "task", a.t.ID, "error", err)
	}
}

// archiveLog copies the log of the actor's task, which has ended.
func (a *actor) archiveLog(ctx context.Context) {
	ctx, cancel := withEndAfter(ctx, a.unhurried, 0)
	defer cancel()
	_ = a.w.archive(ctx, a.runtime, a.logged) // the runtime still has the log, and salvageLog tries again
}

// isEarlier reports whether what the runtime has under the id of the actor's task belongs to an earlier task.
func (a *actor) isEarlier(seen task.Observed) bool {
	recorded, isRecorded := a.w.Archive.Expected(a.t.ID)
	a.mu.Lock()
	defer a.mu.Unlock()
	if seen.Version != "" && seen.Version != a.t.Version {
		return true
	}
	// A slot that is removed and created again may get the same id and version. Only the archive's record then tells
	// the tasks apart. Without it, the new task would report the old one's exit as its own.
	isNew := !a.mayHaveStarted && a.knowledge.State < api.TaskState_TASK_STATE_STARTING
	hasOtherLog := isRecorded && recorded.Key != a.logged.Key
	return isNew && seen.Phase == task.Exited && hasOtherLog
}

// removeEarlier removes the earlier task that has the id of the actor's task.
func (a *actor) removeEarlier(ctx context.Context) {
	hurried, cancel := context.WithCancel(ctx)
	cancel() // this task is already waiting for the id
	earlier, _ := a.w.Archive.Expected(a.t.ID)
	if a.w.stopStray(ctx, a.runtime, a.t.ID) && a.w.salvageLog(ctx, hurried, a.runtime, earlier) {
		a.w.removeStray(ctx, a.runtime, a.t.ID, earlier.Key)
	}
}

// hurry tells the sidecars of a task that a later task waits for their ids.
func (w *Worker) hurry(main string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, a := range w.actors {
		if task.MainID(id) == main {
			a.hurry()
		}
	}
}
