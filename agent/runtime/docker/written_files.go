package docker

import (
	"os"
	"path/filepath"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
)

func (r *Runtime) slotFiles(slot string) taskfiles.Slot {
	return r.files.Slot(slot, filepath.Join(r.cfg.DataDir, "written-files"))
}

// keepsWrittenFiles reports whether a task's writable configs are those of its slot.
func keepsWrittenFiles(t *task.Task) bool { return t.HasFilesOfSlot() && os.Geteuid() == 0 }

// SaveWrittenFiles saves the changes to the writable configs of a task that has started, and returns their paths.
func (r *Runtime) SaveWrittenFiles(t *task.Task) ([]string, error) {
	if !keepsWrittenFiles(t) {
		return nil, nil
	}
	return r.slotFiles(t.Slot).Save(t.ID, t.Files)
}

// RemoveWrittenFiles deletes the writable configs of a slot that no longer has any task on the node.
func (r *Runtime) RemoveWrittenFiles(slot string) error { return r.slotFiles(slot).Remove() }
