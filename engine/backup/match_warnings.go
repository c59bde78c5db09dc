package backup

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/operation"
	"orch/internal/span"
)

// warnings returns how the chosen backups fail to match the rest of their stack. rows are the rows that this command
// restores. A pair of parts is only compared if the command restores at least one of them.
func (all parts) warnings(
	v state.View, rows []*api.Volume, r *api.RestoreVolumeRequest, now time.Time,
) (texts []string) {
	isRestored := func(p *part) bool { return slices.ContainsFunc(rows, p.hasRow) }
	for _, p := range all {
		if isRestored(p) || p.isExplained {
			texts = append(texts, p.notes...)
		}
		if p.isExplained {
			continue
		}
		if text := p.skippedWarning(r); text != "" && isRestored(p) {
			texts = append(texts, text)
		}
		if isRestored(p) && !api.IsStackName(r.Volume) { // for a stack, leftOutWarnings names that database
			texts = append(texts, all.unbackedDatabaseWarnings(v, p, now)...)
		}
		for _, db := range all {
			if !db.mayReferTo(v, r, p) {
				continue
			}
			if !isRestored(p) && !isRestored(db) {
				continue
			}
			if db.keepsData() && api.IsStackName(r.Volume) {
				continue // in the restore of a stack, leftOutWarnings names the volumes that keep their data
			}
			if text := mismatchWarning(v, r, db, p, now); text != "" {
				texts = append(texts, text)
				break // one mismatch for each part is enough
			}
		}
	}
	return texts
}

// unbackedDatabaseWarnings warns if some files go back while their stack's database stays, and that is no part because
// it declares no backup.
func (all parts) unbackedDatabaseWarnings(v state.View, files *part, now time.Time) []string {
	isDatabase := func(p *part) bool { return p.rank == rankDatabase }
	if files.keepsData() || slices.ContainsFunc(all, isDatabase) {
		return nil
	}
	for _, row := range v.VolumesOf(api.StackOfSubject(files.id)) {
		hasData := row.Exists && !row.InTrash() && !operation.IsLost(v, row)
		if !hasData || all.of(row) != nil || !isNamedAsDatabase(v, row) {
			continue
		}
		if text := missingFilesWarning(v, row.Id+" keeps its data", files, lastWriteAt(v, files.row, now)); text != "" {
			return []string{text}
		}
	}
	return nil
}

// mayReferTo reports whether a part may be a database whose rows name the files in another part.
func (p *part) mayReferTo(v state.View, r *api.RestoreVolumeRequest, files *part) bool {
	isEitherRecognized := p.rank == rankDatabase || files.rank == rankFiles
	if p.rank < files.rank && isEitherRecognized {
		return true
	}
	// Ranks are guesses: the uploads of an application that runs on the image of PostgreSQL rank as a database. So they
	// don't have the last word if one part is known to be a database, and the other one isn't.
	if !p.isKnownDatabase(v) || files.isKnownDatabase(v) {
		return false
	}
	// Parts of one rank are backed up side by side, so a plain restore would nearly always warn of a few seconds.
	if !r.Recover && v.HistoryOf(p.id) == nil {
		return false
	}
	return files.rank != rankDatabase || files.hasFilesOf(v, p) || isNamedAsFiles(files.id)
}

// skippedWarning returns a warning if matching has passed over a part's newest good backup, or else "".
func (p *part) skippedWarning(r *api.RestoreVolumeRequest) string {
	newest := first(p.candidates, isGood)
	if r.Backup != "" || newest == nil || !takenAt(newest).After(takenAt(p.chosen)) { // p.chosen may be nil
		return ""
	}
	command := commandForBackup(r, p.id, newest.ShortID())
	return fmt.Sprintf("backup %s of %s is newer, but is skipped, as its set is incomplete; %s chooses it anyway%s",
		newest.ShortID(), p.id, command, afterRecovery(r))
}

// mismatchWarning returns a warning if a database will be newer than some files, or else "".
func mismatchWarning(v state.View, r *api.RestoreVolumeRequest, db, files *part, now time.Time) string {
	if files.keepsData() {
		return ""
	}
	filesLostAt := lastWriteAt(v, files.row, now)
	switch {
	case db.keepsData() && !db.hasData():
		return ""
	case db.keepsData() || db.hasServedWith(v, files, now):
		return missingFilesWarning(v, db.id+" keeps its data", files, filesLostAt)
	case db.isReplayed() && files.hasServedWith(v, db, now):
		return "" // the files are intact, and their own recovery has said what they lack
	case db.isReplayed():
		until := span.Earlier(filesLostAt, lastWriteAt(v, db.row, now))
		if end := db.replay.Replay.Until; end != nil {
			until = span.Earlier(until, end.AsTime())
		}
		return missingFilesWarning(v, db.id+" is replayed from its history", files, until)
	}
	return olderFilesWarning(v, r, db, files)
}

// hasServedWith reports whether a part was recovered before another one was lost, so that both have been in use since.
func (p *part) hasServedWith(v state.View, lost *part, now time.Time) bool {
	if !p.isRecovered || lost.row == nil {
		return false
	}
	if lost.row.Restored && v.Node(lost.row.NodeId) == nil {
		return false // it was lost before the cluster was restored, at an unknown time
	}
	return p.row.ChosenAt.AsTime().Before(lastWriteAt(v, lost.row, now))
}

// missingFilesWarning names the files that a database refers to in vain, if it has its rows up to a time. Taking the
// database back would bring none of them back, so that isn't advised.
func missingFilesWarning(v state.View, cause string, files *part, until time.Time) string {
	if !takenAt(files.chosen).Before(until) {
		return ""
	}
	return fmt.Sprintf("%s, so it may refer to files that are missing: any that were written to %s %s%s",
		cause, files.id, formatPeriod(takenAt(files.chosen), until), files.adviseAddingReplaced(v))
}

// maxLossForMatch is the longest period of writes that a warning offers to give up, as a multiple of the period whose
// files are missing. Beyond that, most of the dropped rows would have had their files.
const maxLossForMatch = 2

// olderFilesWarning is mismatchWarning for two parts that both get a backup.
func olderFilesWarning(v state.View, r *api.RestoreVolumeRequest, db, files *part) string {
	// Even outside a set, the two match if the files were backed up after the database had been read.
	filesAt := takenAt(files.chosen)
	isMatch := func(b *api.Backup) bool { return follows(files.chosen, b) || !filesAt.Before(readUntil(b)) }
	if isMatch(db.chosen) {
		return ""
	}
	dbAt := takenAt(db.chosen)
	text := fmt.Sprintf("the files in %s are %s older than the database in %s, so it may refer to files that are "+
		"missing", files.id, formatGap(filesAt, dbAt), db.id)
	match := first(filter(db.candidates, isGood), isMatch)
	if match != nil && dbAt.Sub(takenAt(match)) > maxLossForMatch*dbAt.Sub(filesAt) {
		return text + files.adviseAddingReplaced(v)
	}
	if r.Recover && match != nil && !db.row.Busy() {
		return fmt.Sprintf("%s; `orch volume recover %s --backup %s` matches the files instead, but loses %s more of "+
			"its writes%s", text, db.id, match.ShortID(), formatGap(takenAt(match), dbAt), afterRecovery(r))
	}
	return fmt.Sprintf("%s; `orch backup ls %s` lists its older backups", text, db.id)
}

func formatGap(from, to time.Time) string {
	return span.Format(max(to.Sub(from), time.Second).Round(time.Second))
}

func formatPeriod(from, to time.Time) string {
	return fmt.Sprintf("in the %s from %s to %s", formatGap(from, to), formatTime(from), formatTime(to))
}

// readUntil returns the time after which nothing that was written is in a backup. A dump or a live backup is read while
// its tasks keep writing. The other kinds are copies of one moment.
func readUntil(b *api.Backup) time.Time {
	if c := b.Spec.GetConsistency(); c == api.ConsistencyDump || c == api.ConsistencyLive {
		return b.TakenAt.AsTime().Add(b.Took.AsDuration())
	}
	return b.TakenAt.AsTime()
}
