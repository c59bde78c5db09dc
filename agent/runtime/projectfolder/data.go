package projectfolder

import (
	"path"
	"slices"

	"orch/engine/api"
)

// isChangedByTask reports whether a task has added, changed or deleted a path that the project has or had.
func (c *comparison) isChangedByTask(name string) bool {
	base := c.record.Base[name].Digest
	has := c.actual[name].Digest
	if base == missing && has == blocked {
		// The project adds conf/a where the volume has a file conf, or the reverse. That may be the project's own old
		// file, so whether a task has written it is decided under its own path.
		return false
	}
	// The base may be unreadable too (see firstRecord), which doesn't make the two equal.
	return has != base || has == unreadable
}

// isInData reports whether a path is in a directory that holds data.
func (c *comparison) isInData(name string) bool { return c.signOfData(name) != "" }

// signOfData returns the task's change because of which a path counts as being in data, or "". A directory that has no
// files of the project yet is a part of the one above it, like the folder that a database creates for its log.
func (c *comparison) signOfData(name string) string {
	dir := path.Dir(name)
	if changed := c.changedIn(dir); len(changed) > 0 {
		return slices.Min(changed)
	}
	if dir == "." || c.hasProjectFiles(dir) {
		return ""
	}
	return c.signOfData(dir)
}

// hasProjectFiles reports whether files of the project are in or below a directory.
func (c *comparison) hasProjectFiles(dir string) bool {
	for delivered := range c.record.Base {
		if isBelow(delivered, dir) {
			return true
		}
	}
	// A text file that this delivery brings back counts already. Otherwise the files beside it would be held back now,
	// and arrive unannounced with the next start of a task.
	for deleted := range c.record.Deleted {
		want := c.wanted[deleted]
		if isBelow(deleted, dir) && want.Digest != missing && !want.isBinary() {
			return true
		}
	}
	return false
}

// changedIn returns the files of a directory that tasks have added, changed or deleted. Its subfolders don't count, or
// a cache such as __pycache__ would keep every new file from the code around it.
func (c *comparison) changedIn(dir string) (changed []string) {
	for name := range c.actual {
		if path.Dir(name) == dir && c.isChangedByTask(name) {
			changed = append(changed, name)
		}
	}
	for _, name := range c.foreign {
		if path.Dir(name) == dir {
			changed = append(changed, name)
		}
	}
	return changed
}

// causesOf returns Plan.Causes.
func (c *comparison) causesOf(held Held) (causes []string) {
	for name, reason := range held {
		if reason == api.HoldReason_HOLD_REASON_NEW_FILE {
			causes = append(causes, c.signOfData(name))
		}
	}
	slices.Sort(causes)
	return slices.Compact(causes)
}

// writtenPaths returns the paths that have what tasks have written, as far as they were observed.
func (c *comparison) writtenPaths() []string {
	written := slices.Concat(c.foreign, c.foreignFolders)
	for name, has := range c.actual {
		if has.Digest != missing && c.isChangedByTask(name) {
			written = append(written, name)
		}
	}
	slices.Sort(written)
	return slices.Compact(written)
}
