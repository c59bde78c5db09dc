package projectfolder

import (
	"path"
	"slices"

	"orch/engine/api"
)

// comparison has the three sides of a delivery: what the project has put into the volume, what it wants there now, and
// what the volume has.
type comparison struct {
	record *record

	wanted        map[string]file
	wantedFolders []*api.FileRef

	actual         map[string]file // has every path of the record's base and of wanted
	foreign        []string        // some other files in the directories of those paths
	foreignFolders []string        // some other folders there that have files
	missingFolders []string        // of wantedFolders
}

// decide applies the package's rule.
func (c *comparison) decide() Plan {
	plan := Plan{Held: Held{}, Written: c.writtenPaths()}
	var allowed []string
	for _, name := range sortedPaths(c.actual) {
		if !c.isOutdated(name) || c.hasBecomeData(name) {
			continue
		}
		if reason, isHeld := c.reasonToHold(name); isHeld {
			plan.Held[name] = reason
		} else {
			allowed = append(allowed, name)
		}
	}

	heldByRule := sortedPaths(plan.Held)
	for _, name := range allowed {
		if other, found := c.heldDependency(name, heldByRule); found {
			plan.Held[name] = reasonToWaitFor(plan.Held[other])
			continue
		}
		if c.wanted[name].Digest == missing {
			plan.Delete = append(plan.Delete, name)
		} else {
			plan.Write = append(plan.Write, name)
		}
	}
	c.holdNeeded(&plan)
	c.holdBlocked(&plan)
	replacesFile := func(name string) bool { return c.record.Base[name].Digest != missing }
	plan.UsesTrash = len(plan.Delete) > 0 || slices.ContainsFunc(plan.Write, replacesFile)

	for _, name := range c.missingFolders {
		if c.isInData(name) {
			plan.Held[name] = api.HoldReason_HOLD_REASON_DATA
		} else {
			plan.Folders = append(plan.Folders, name)
		}
	}
	return plan
}

// isOutdated reports whether the project has a change to a path that the volume lacks.
func (c *comparison) isOutdated(name string) bool {
	was := c.record.Base[name]
	want := c.wanted[name]
	if was.Digest != want.Digest {
		return c.actual[name].Digest != want.Digest
	}
	// New permissions are for the project's content. A task's version keeps its own.
	return want.Digest != missing && was.Mode != want.Mode && !c.isChangedByTask(name)
}

// hasBecomeData reports whether a file that the project has left behind is the tasks' own by now, like a database that
// came with the first deployment. It isn't named as left over, because that would invite its deletion.
func (c *comparison) hasBecomeData(name string) bool {
	if !c.record.Kept[name] || c.wanted[name].Digest != missing {
		return false
	}
	return c.isInData(name)
}

// reasonToHold decides about the change to one path.
func (c *comparison) reasonToHold(name string) (reason api.HoldReason, isHeld bool) {
	has := c.actual[name]
	want := c.wanted[name]
	isDeletion := want.Digest == missing
	isAddition := c.record.Base[name].Digest == missing

	if isDeletion && c.record.Kept[name] {
		return api.HoldReason_HOLD_REASON_LEFT_OVER, true
	}
	if !c.isInData(name) && !c.undoesAdoption(name) {
		return 0, false
	}
	// Even a file that no task has changed may be part of what they have written. SQLite leaves app.db as it is while
	// its commits are in app.db-wal, and with another app.db, those would corrupt it.
	if has.isBinary() || want.isBinary() {
		return api.HoldReason_HOLD_REASON_DATA, true
	}
	if c.isChangedByTask(name) || c.undoesAdoption(name) {
		return api.HoldReason_HOLD_REASON_CONFLICT, true
	}
	// A release that fails for lack of a file may leave a log beside it. Its rollback must still get the file back.
	if !isAddition || c.record.Deleted[name] {
		return 0, false
	}
	// An empty file may be the log or the lock of an idle database, so nobody must be told to simply copy it.
	if len(want.Content) == 0 {
		return api.HoldReason_HOLD_REASON_DATA, true
	}
	return api.HoldReason_HOLD_REASON_NEW_FILE, true
}

// undoesAdoption reports whether a change would replace what a task has written with the file of an earlier release.
func (c *comparison) undoesAdoption(name string) bool {
	adopted, isAdopted := c.record.Adopted[name]
	want := c.wanted[name].Digest
	if !isAdopted || c.actual[name].Digest != adopted.Digest {
		return false
	}
	return want != adopted.Digest && slices.Contains(adopted.Supersedes, want)
}

// heldDependency returns a file whose addition or deletion is held back, and that the change to a path refers to.
// Redis and LevelDB list their files in a text file, and nginx.conf may include a new one. Such an edit alone would
// keep its program from starting.
func (c *comparison) heldDependency(name string, held []string) (string, bool) {
	for _, other := range held {
		isMentioned := c.actual[name].mentions(other)
		willBeMentioned := c.wanted[name].mentions(other)
		if willBeMentioned && !isMentioned && c.actual[other].Digest == missing {
			return other, true
		}
		isDataThatStays := c.wanted[other].Digest == missing && c.actual[other].isBinary() && c.isInData(other)
		if isMentioned && !willBeMentioned && isDataThatStays {
			return other, true
		}
	}
	return "", false
}

// reasonToWaitFor returns why a file is held back whose dependency is. Both are named together if that is a setting.
func reasonToWaitFor(dependency api.HoldReason) api.HoldReason {
	if dependency == api.HoldReason_HOLD_REASON_NEW_FILE {
		return dependency
	}
	return api.HoldReason_HOLD_REASON_DATA
}

// holdNeeded holds back the deletions that would only be half of a change: the file's new name is held back, or the
// edit that stops using the file is. They follow once an operator has delivered the new files.
func (c *comparison) holdNeeded(plan *Plan) {
	var waiting []string
	for _, name := range sortedPaths(plan.Held) {
		if plan.Held[name] == api.HoldReason_HOLD_REASON_NEW_FILE {
			waiting = append(waiting, name)
		}
	}
	var free []string
	for _, name := range plan.Delete {
		needsIt := func(other string) bool {
			return slices.Contains(c.record.Successors[name], other) || c.actual[other].mentions(name)
		}
		// A database's log must go together with the database that it belongs to, so only text files wait.
		if !c.actual[name].isBinary() && slices.ContainsFunc(waiting, needsIt) {
			plan.Held[name] = api.HoldReason_HOLD_REASON_NEW_FILE
		} else {
			free = append(free, name)
		}
	}
	plan.Delete = free
}

// holdBlocked holds back the files that replace a folder, or whose folder replaces a file, unless the plan makes room.
func (c *comparison) holdBlocked(plan *Plan) {
	var free []string
	for _, name := range plan.Write {
		isInTheWay := func(other string) bool { return isBelow(other, name) || isBelow(name, other) }
		getsRoom := slices.ContainsFunc(plan.Delete, isInTheWay) && !slices.ContainsFunc(plan.Written, isInTheWay)
		if c.actual[name].Digest == blocked && !getsRoom {
			plan.Held[name] = api.HoldReason_HOLD_REASON_CONFLICT
		} else {
			free = append(free, name)
		}
	}
	plan.Write = free
}

// isChangedByTask reports whether a task has added, changed or deleted a path that the project has or had.
func (c *comparison) isChangedByTask(name string) bool {
	was := c.record.Base[name].Digest
	has := c.actual[name].Digest
	if was == missing && has == blocked {
		return false // what is in the way is judged by its own path
	}
	return has != was || has == unreadable
}

// isInData reports whether a path is in a directory that holds data. A directory that has no files of the project yet
// is a part of the one above it, like the folder that a database creates for its log.
func (c *comparison) isInData(name string) bool {
	dir := path.Dir(name)
	if c.isWrittenIn(dir) {
		return true
	}
	if dir == "." {
		return false
	}
	for delivered := range c.record.Base {
		if isBelow(delivered, dir) {
			return false
		}
	}
	return c.isInData(dir)
}

// isWrittenIn reports whether a task has added, changed or deleted a file of a directory. Its subfolders don't
// count, or a cache such as __pycache__ would keep every new file from the code around it.
func (c *comparison) isWrittenIn(dir string) bool {
	for name := range c.actual {
		if path.Dir(name) == dir && c.isChangedByTask(name) {
			return true
		}
	}
	return slices.ContainsFunc(c.foreign, func(name string) bool { return path.Dir(name) == dir })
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
