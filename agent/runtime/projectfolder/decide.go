package projectfolder

import (
	"slices"

	"orch/engine/api"
)

// comparison has the three sides of a delivery: what the project has put into the volume, what it wants there now, and
// what the volume has.
type comparison struct {
	record *record

	wanted        map[string]file
	wantedFolders []*api.FileRef
	justDropped   []string // what the previous request wanted, and a release has dropped since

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
	// holdBlocked counts on the deletions to make room, so those must be final first.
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
	plan.Causes = c.causesOf(plan.Held)
	return plan
}

// isOutdated reports whether the project has a change to a path that the volume lacks.
func (c *comparison) isOutdated(name string) bool {
	base := c.record.Base[name]
	want := c.wanted[name]
	if base.Digest != want.Digest {
		return c.actual[name].Digest != want.Digest
	}
	// New permissions are for the project's content. A task's version keeps its own.
	return want.Digest != missing && base.Mode != want.Mode && !c.isChangedByTask(name)
}

// hasBecomeData reports whether a file that the project has left behind is the tasks' own by now, like a database that
// came with the first deployment. Naming it in every plan would invite its deletion, so only the plan that drops it
// says that it stays.
func (c *comparison) hasBecomeData(name string) bool {
	if !c.record.Kept[name] || c.wanted[name].Digest != missing {
		return false
	}
	return c.isInData(name) && !slices.Contains(c.justDropped, name)
}

// reasonToHold decides about the change to one path.
func (c *comparison) reasonToHold(name string) (reason api.HoldReason, isHeld bool) {
	has := c.actual[name]
	want := c.wanted[name]
	isDeletion := want.Digest == missing
	isAddition := c.record.Base[name].Digest == missing
	isProtected := c.isInData(name) || c.undoesAdoption(name)

	// Even a file that no task has changed may be part of what they have written. SQLite leaves app.db as it is while
	// its commits are in app.db-wal, and with another app.db, those would corrupt it.
	if isProtected && (has.isBinary() || want.isBinary()) {
		return api.HoldReason_HOLD_REASON_DATA, true
	}
	if isDeletion && c.record.Kept[name] {
		return api.HoldReason_HOLD_REASON_LEFT_OVER, true
	}
	if !isProtected {
		return 0, false
	}
	if c.isChangedByTask(name) || c.undoesAdoption(name) {
		return api.HoldReason_HOLD_REASON_CONFLICT, true
	}
	// What remains is a text file among data that no task has changed. Its edits and its deletion are delivered, but it
	// is only added if an earlier delivery has deleted it: a release that fails for lack of a file may leave a log in
	// its directory, and the rollback must still bring the file back.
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
