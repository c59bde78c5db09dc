package docker

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
)

func (r *Runtime) slotFiles(slot string) taskfiles.Slot {
	return r.files.Slot(slot, filepath.Join(r.cfg.DataDir, "written-files"))
}

// keepsWrittenFiles reports whether the node keeps a task's writable configs for the next task of its slot.
func keepsWrittenFiles(t *task.Task) bool { return t.HasFilesOfSlot() && os.Geteuid() == 0 }

// shareWrittenFiles gives a task that is yet to start the writable configs of its slot.
func (r *Runtime) shareWrittenFiles(ctx context.Context, t *task.Task) error {
	if !keepsWrittenFiles(t) {
		return nil
	}
	unlock, err := r.busy.Lock(ctx, "slot "+t.Slot)
	if err != nil {
		return err
	}
	defer unlock()
	return r.slotFiles(t.Slot).Share(t.ID, t.Files)
}

// removeFiles deletes the files of a task, and what only that task has kept of its slot's in memory.
func (r *Runtime) removeFiles(ctx context.Context, id string) error {
	slot, _, _ := strings.Cut(id, "#")
	unlock, err := r.busy.Lock(ctx, "slot "+slot)
	if err != nil {
		return err
	}
	defer unlock()
	defer r.slotFiles(slot).Release()
	return r.files.Remove(id)
}

// SaveWrittenFiles saves the changes to the writable configs of a task that has started, and returns their paths.
func (r *Runtime) SaveWrittenFiles(t *task.Task) ([]string, error) {
	if !keepsWrittenFiles(t) {
		return nil, nil
	}
	return r.slotFiles(t.Slot).Save(t.ID, t.Files)
}

// RemoveWrittenFiles deletes the writable configs of a slot that no longer has any task on the node.
func (r *Runtime) RemoveWrittenFiles(slot string) error { return r.slotFiles(slot).Remove() }
