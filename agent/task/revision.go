package task

import (
	"bytes"
	"slices"

	"orch/engine/api"
)

// Revision is the content of a task's files at one time.
type Revision struct {
	ID    string // empty: the task reloads no files
	Files []*api.TaskFile
}

// Signals returns the signals that make a task reload r, each once. loaded has the files that it has loaded before, or
// nil if they are unknown.
func (r Revision) Signals(loaded []*api.TaskFile) (all []string) {
	for i, f := range r.Files {
		isUnchanged := i < len(loaded) && bytes.Equal(f.Content, loaded[i].Content)
		wantsSignal := f.OnChange != "" && f.OnChange != api.OnChangeFile
		if !isUnchanged && wantsSignal && !slices.Contains(all, f.OnChange) {
			all = append(all, f.OnChange)
		}
	}
	return all
}
