package worker

import (
	"context"
	"slices"
	"time"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// hiddenFilesFinder is a Runtime whose volumes may hide the files of newer images.
type hiddenFilesFinder interface {
	// HiddenFiles returns the changes of a running task's image that its volumes lack.
	HiddenFiles(ctx context.Context, t *task.Task) ([]*api.StaleFiles, error)
}

// hiddenFilesTimeout limits HiddenFiles, which reads an image's files while the task runs.
const hiddenFilesTimeout = 10 * time.Minute

// hiddenFilesDelays are the waits between comparisons, for as long as they find something. An entrypoint may still be
// copying the files.
var hiddenFilesDelays = []time.Duration{5 * time.Second, time.Minute, 10 * time.Minute}

// hiddenFilesFinder returns the task's runtime if the task has volumes that an image may have filled, or else nil.
func (a *actor) hiddenFilesFinder() hiddenFilesFinder {
	if a.t.Console || a.t.Job || a.w.isInner() || !slices.ContainsFunc(a.t.Spec.Mounts, a.t.IsFilledByImage) {
		return nil
	}
	finder, _ := a.runtime.(*timed).Runtime.(hiddenFilesFinder)
	return finder
}

// reportHiddenFiles keeps the task's status up to date with what its volumes hide, during its first minutes.
func (a *actor) reportHiddenFiles(ctx context.Context, finder hiddenFilesFinder) {
	for round := 0; ; round++ {
		limited, cancel := context.WithTimeout(ctx, hiddenFilesTimeout)
		hidden, err := finder.HiddenFiles(limited, a.t)
		cancel()
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			a.w.Logger.Warn("cannot compare a task's volumes with its image", "task", a.t.ID, "error", err)
			return
		}
		a.update(func(*api.TaskStatus) { a.hidden = hidden }) // update holds a.mu, and copies them to the status
		if len(hidden) == 0 || round == len(hiddenFilesDelays) || !wake.Sleep(ctx, hiddenFilesDelays[round]) {
			return
		}
	}
}

// restoreStaleFiles takes over what an earlier agent has reported.
func (a *actor) restoreStaleFiles(reported []*api.StaleFiles) {
	for _, files := range reported {
		if files.Hold == api.HoldReason_HOLD_REASON_DECLARED {
			a.hidden = append(a.hidden, files)
		} else {
			a.stale = append(a.stale, files)
		}
	}
}
