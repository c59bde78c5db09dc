package backup

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/internal/span"
)

// warnings returns how the chosen backups fail to match the rest of their stack. rows are the rows that this command
// restores. A pair of parts is only compared if the command restores at least one of them.
func (all parts) warnings(rows []*api.Volume, r *api.RestoreVolumeRequest) (texts []string) {
	isRestored := func(p *part) bool { return slices.ContainsFunc(rows, p.hasRow) }
	for i, p := range all {
		if text := p.skippedWarning(r); text != "" && isRestored(p) {
			texts = append(texts, text)
		}
		for _, earlier := range all[:i] { // databases come first
			if !isRestored(p) && !isRestored(earlier) {
				continue
			}
			if earlier.keepsData() && api.IsStackName(r.Volume) {
				continue // in the restore of a stack, leftOutWarnings names the volumes that keep their data
			}
			if text := mismatchWarning(earlier, p); text != "" {
				texts = append(texts, text)
				break // one mismatch for each part is enough
			}
		}
	}
	return texts
}

// skippedWarning returns a warning if matching has passed over a part's newest good backup, or else "".
func (p *part) skippedWarning(r *api.RestoreVolumeRequest) string {
	newest := first(p.candidates, isGood)
	if r.Backup != "" || newest == nil || !takenAt(newest).After(takenAt(p.chosen)) { // p.chosen may be nil
		return ""
	}
	command := fmt.Sprintf("`orch volume restore %s --backup %s`", p.id, newest.ShortID())
	if r.Recover {
		command = fmt.Sprintf("`orch volume recover %s --backup %s`", p.id, newest.ShortID())
	}
	return fmt.Sprintf("backup %s of %s is newer, but is skipped, as its set is incomplete; %s chooses it anyway",
		newest.ShortID(), p.id, command)
}

// mismatchWarning returns a warning if a database will be newer than some files, or else "".
func mismatchWarning(db, files *part) string {
	if files.keepsData() {
		return ""
	}
	if db.rank == files.rank {
		return "" // neither comes before the other, as with two databases
	}
	if db.rank != rankDatabase && files.rank != rankFiles {
		return "" // neither is recognized as a database or as files
	}
	const harm = "so it may refer to files that are missing"
	filesAt := takenAt(files.chosen)
	if db.keepsData() {
		if !db.hasData() {
			return ""
		}
		// The next backups will preserve this mismatch, so the advised command needs --at. The format drops fractions
		// of a second, so a second is added to include the files' backup.
		return fmt.Sprintf("%s keeps its data, which is newer than the backup of %s, %s; "+
			"`orch volume restore %s --at %s` takes both back to matching backups", db.id, files.id, harm,
			api.StackOfSubject(db.id), filesAt.Add(time.Second).UTC().Format(time.RFC3339))
	}
	// Even outside a set, the two match if the files were backed up after the database had been read.
	if follows(files.chosen, db.chosen) || !filesAt.Before(readUntil(db.chosen)) {
		return ""
	}
	gap := max(takenAt(db.chosen).Sub(filesAt), time.Second).Round(time.Second)
	return fmt.Sprintf("the files in %s are %s older than the database in %s, %s; `orch backup ls %[3]s` lists "+
		"its older backups", files.id, span.Format(gap), db.id, harm)
}

// readUntil returns the time after which nothing that was written is in a backup. A dump or a live backup is read while
// its tasks keep writing. The other kinds are copies of one moment.
func readUntil(b *api.Backup) time.Time {
	if c := b.Spec.GetConsistency(); c == api.ConsistencyDump || c == api.ConsistencyLive {
		return b.TakenAt.AsTime().Add(b.Took.AsDuration())
	}
	return b.TakenAt.AsTime()
}
