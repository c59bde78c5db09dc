package volume

import (
	"slices"

	"orch/engine/api"
)

// What the entry of a copy in its node's report does to its row. It sets these fields:
//
//   - Exists: the node has had the copy. This stays set if the copy disappears.
//   - Missing: the copy existed, and is gone or was replaced by an empty directory.
//   - Mark: identifies the directory, as by its inode. A directory that is created again has another mark.
//   - Empty: it had no files when the node looked. Written: a task may have added some since.
//   - Unowned: a volume has the right name, but no cluster's labels, so an operator has to adopt it.
//
// For example, someone deletes a database's Docker volume, and creates it again. The node reports an empty copy with a
// new mark. The row becomes Missing and keeps the old mark, so the database waits instead of starting empty.

// unknownMark differs from the mark of every folder, so an empty one isn't taken for the data of a row that has it.
const unknownMark = "unknown"

// updateFromReport changes a row by what its node has, which may be nil. While its data is missing, the row keeps its
// mark, so that an empty replacement is never accepted.
func updateFromReport(row *api.Volume, reported *api.HostVolume) {
	row.Missing = false
	row.Unowned = false
	switch {
	case reported == nil && row.Exists:
		row.Missing = true
	case reported == nil: // it has yet to be created, and any unowned volume that was in its place is gone
		row.Former = ""
		row.Mark = ""
	case isEmptyReplacement(row, reported):
		row.Missing = true
	case needsAdoption(row, reported):
		updateUnowned(row, reported)
	default:
		updateOwned(row, reported)
	}
}

// isEmptyReplacement reports whether a copy that had files was deleted and created again. A copy that a task has only
// emptied still has its mark.
func isEmptyReplacement(row *api.Volume, reported *api.HostVolume) bool {
	hasOtherMark := row.Mark != "" && reported.Mark != "" && reported.Mark != row.Mark
	return hadFiles(row) && reported.Empty && hasOtherMark
}

// needsAdoption reports whether the reported copy of a row has no cluster's labels, and nobody has adopted it.
func needsAdoption(row *api.Volume, reported *api.HostVolume) bool {
	return reported.Unowned && !row.Adopted
}

// updateUnowned notes that a row's node has a volume that an operator would have to adopt.
func updateUnowned(row *api.Volume, reported *api.HostVolume) {
	row.Unowned = true
	if slices.Contains(row.Formerly, reported.Place) { // Place is its name in Docker
		row.Former = reported.Place
	}
	if hadFiles(row) {
		return // it keeps the mark of the cluster's own data
	}
	// The row gets a mark now, so that an empty replacement isn't taken for the data that an operator adopts.
	switch {
	case reported.Empty:
		row.Mark = ""
	case row.PerNode:
		// Say that the global slot log.a waits for this copy, and the host of a joins again as b. With the real mark,
		// the row would follow it to b and lose that slot (see rebind). unknownMark matches no directory, so it
		// prevents that, and guards against an empty replacement just as well.
		row.Mark = unknownMark
	default:
		row.Mark = reported.Mark
	}
}

// updateOwned notes that a row's node has its copy.
func updateOwned(row *api.Volume, reported *api.HostVolume) {
	row.Exists = true
	row.Empty = reported.Empty
	row.OptionsHash = reported.OptionsHash
	row.Formerly = nil       // the agent no longer has to look for former volumes
	if reported.Mark != "" { // otherwise the agent can't read the directory
		row.Mark = reported.Mark
	}
	// The node remembers a replacement that the cluster has forgotten, as it was restored from an older backup. A
	// replacement doesn't count if the copy has become the volume's data again since (ChosenAt), as by an undelete.
	replacedSinceChosen := reported.ReplacedAt != nil && !reported.ReplacedAt.AsTime().Before(row.ChosenAt.AsTime())
	if replacedSinceChosen && isLive(row) {
		row.Outdated = true
	}
}
