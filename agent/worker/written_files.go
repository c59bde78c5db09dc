package worker

import (
	"context"
	"strings"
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

// writtenFilesKeeper returns a runtime, which may be nil, if it keeps the changes to configs; or else nil.
func (w *Worker) writtenFilesKeeper(r Runtime) writtenFilesKeeper {
	if r == nil || w.isInner() {
		return nil
	}
	keeper, _ := w.runtimes[r.Name()].(*timed).Runtime.(writtenFilesKeeper)
	return keeper
}

// keepWrittenFiles saves the changes to a running task's configs until ctx ends.
func (a *actor) keepWrittenFiles(ctx context.Context) {
	for {
		began := time.Now()
		err := a.saveWrittenFiles()
		pause := max(saveInterval, 20*time.Since(began)) // a file that has grown large must not keep the disk busy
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
	keeper := a.w.writtenFilesKeeper(a.runtime)
	if keeper == nil || !a.t.HasFilesOfSlot() {
		return nil
	}
	written, err := keeper.SaveWrittenFiles(a.t)
	if err == nil || len(written) > 0 { // a file that can't be saved is still in the node's memory
		a.update(func(s *api.TaskStatus) { s.WrittenFiles = written })
	}
	return err
}

// removeWrittenFiles deletes what the tasks of a slot have written, if the last of them has been removed.
func (w *Worker) removeWrittenFiles(r Runtime, removedTask string) {
	slot, _, _ := strings.Cut(removedTask, "#")
	keeper := w.writtenFilesKeeper(r)
	if keeper == nil || w.hasTaskIn(slot) {
		return
	}
	if err := keeper.RemoveWrittenFiles(slot); err != nil {
		w.Logger.Warn("cannot remove a slot's files", "slot", slot, "error", err)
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
