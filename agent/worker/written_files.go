package worker

import (
	"context"
	"time"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// writtenFilesKeeper is a Runtime in which the changes to a writable config outlast a task.
type writtenFilesKeeper interface {
	// SaveWrittenFiles saves the changes that a task has made, and returns the paths of the changed files.
	SaveWrittenFiles(t *task.Task) ([]string, error)
	// RemoveWrittenFiles deletes what the tasks of a slot have written.
	RemoveWrittenFiles(slot string) error
}

// saveInterval is how many of the writes to a config a power cut may lose.
const saveInterval = time.Second

// writtenFilesKeeper returns the task's runtime if that keeps the changes to configs, or else nil.
func (a *actor) writtenFilesKeeper() writtenFilesKeeper {
	if a.runtime == nil || a.w.isInner() { // a sidecar has the files of its task
		return nil
	}
	keeper, _ := a.runtime.(*timed).Runtime.(writtenFilesKeeper)
	return keeper
}

// keepWrittenFiles saves the changes to a running task's configs until ctx ends.
func (a *actor) keepWrittenFiles(ctx context.Context) {
	for {
		err := a.saveWrittenFiles()
		pause := saveInterval
		if err != nil {
			a.w.Logger.Warn("cannot save a task's files", "task", a.t.ID, "error", err)
			pause = time.Minute
		}
		if !wake.Sleep(ctx, pause) {
			return
		}
	}
}

// saveWrittenFiles also reports the changed files, so that the engine sends the slot's next task to this node.
func (a *actor) saveWrittenFiles() error {
	keeper := a.writtenFilesKeeper()
	if keeper == nil || !a.t.HasFilesOfSlot() {
		return nil
	}
	written, err := keeper.SaveWrittenFiles(a.t)
	if err == nil {
		a.update(func(s *api.TaskStatus) { s.WrittenFiles = written })
	}
	return err
}

// removeWrittenFiles deletes what the tasks of a forgotten actor's slot have written, if it was the last of them.
func (a *actor) removeWrittenFiles() {
	keeper := a.writtenFilesKeeper()
	if keeper == nil || a.t.Slot == "" || a.w.hasTaskIn(a.t.Slot) {
		return
	}
	if err := keeper.RemoveWrittenFiles(a.t.Slot); err != nil {
		a.w.Logger.Warn("cannot remove a slot's files", "slot", a.t.Slot, "error", err)
	}
}

func (w *Worker) hasTaskIn(slot string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range w.actors {
		if a.t.Slot == slot && !a.forgotten {
			return true
		}
	}
	return false
}
