package backup

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/span"
)

// This file chooses the data for the other volumes of a stack whose database is taken to a time. That is the time of
// its replay, or of its dump if its history can't serve the request.
//
// No backup of files is from that very time. An earlier one lacks what was uploaded in between. A later one, like the
// present data, lacks what was deleted in between. Uploads are the more common, and may be in no other backup, so the
// later state is preferred. The plan says how to add the files of the other side.

// matchToTime decides the parts that accompany a database with a history, if there is one that goes to a time.
func (all parts) matchToTime(v state.View, r *api.RestoreVolumeRequest) {
	for _, p := range filter(all, func(p *part) bool { return p.fallsBackToDump }) {
		// Like a replay, it gets as close to the time as it can, and gives up no commits to match older files.
		p.chosen = cmp.Or(p.chosen, newestAllowed(p.candidates, r))
		p.warnOfLateDump(r)
	}
	db := all.leadingDatabase()
	if db == nil {
		return
	}
	at := takenAt(db.chosen)
	for _, p := range all {
		if p == db || p.isReplayed() {
			continue
		}
		if p.hasFilesOf(v, db) {
			p.chooseFilesFor(v, r, db)
			continue
		}
		// It may be a database, whose later backups have the mistake that is to be undone.
		p.chosen = cmp.Or(p.chosen, newestAllowed(p.candidates, r))
		if p.chosen != nil && takenAt(p.chosen).Before(at) {
			p.isExplained = true
			p.note("%s can't match %s: it lacks what was written %s%s", p.id, db.id,
				formatPeriod(takenAt(p.chosen), at), p.explainEarlierBackup(v, at))
		}
	}
}

// warnOfLateDump says if a database's dump has begun before the requested time, but was still being taken then. It may
// have the mistake that is to be undone.
func (p *part) warnOfLateDump(r *api.RestoreVolumeRequest) {
	if p.chosen == nil || r.At == nil || !readUntil(p.chosen).After(r.At.AsTime()) {
		return
	}
	p.note("the backup of %s was still being taken at %s, so it may have later writes, up to %s", p.id,
		formatTime(r.At.AsTime()), formatTime(readUntil(p.chosen).Add(time.Second)))
}

// leadingDatabase returns the database with a history to whose time the other parts are matched, or nil.
func (all parts) leadingDatabase() *part {
	if replayed := first(all, (*part).isReplayed); replayed != nil {
		return replayed
	}
	dumped := filter(all, func(p *part) bool { return p.fallsBackToDump && !p.keepsData() })
	if len(dumped) == 0 {
		return nil
	}
	// Files that are new enough for the newest dump are also new enough for the others.
	return slices.MaxFunc(dumped, func(a, b *part) int { return takenAt(a.chosen).Compare(takenAt(b.chosen)) })
}

// lastCommit returns a time after which the data that a database gets should have no commit.
func (p *part) lastCommit() time.Time {
	if !p.isReplayed() {
		return readUntil(p.chosen)
	}
	replay := p.replay.Replay
	last := replay.Promised.AsTime().Add(historyLag) // a replay may get a little further than it promises
	if replay.Until == nil {
		return last
	}
	return span.Earlier(last, replay.Until.AsTime())
}

func (p *part) isKnownDatabase(v state.View) bool {
	return p.spec.Consistency == api.ConsistencyDump || v.HistoryOf(p.id) != nil
}

// hasFilesOf reports whether a part counts as files to which a database refers. Its rank is only guessed from names, so
// it means more that its writer is a client of that database.
func (p *part) hasFilesOf(v state.View, db *part) bool {
	if p.isKnownDatabase(v) {
		return false
	}
	writer := v.Service(spec.ServiceID(api.StackOfSubject(p.id), p.spec.Service))
	isClient := slices.ContainsFunc(writer.GetSpec().GetDependsOn(), func(d *api.Dependency) bool {
		return d.Service == db.spec.Service
	})
	return isClient || p.rank >= rankDependent
}

// explainEarlierBackup returns the end of a warning: why a part gets no backup from after a time, and what to do if it
// was mistaken for a database.
func (p *part) explainEarlierBackup(v state.View, at time.Time) string {
	const risk = "whose later backups could have what you want to undo"
	if p.isKnownDatabase(v) {
		return ", as it is a database, " + risk
	}
	text := ", as it may be a database, " + risk
	if advice := p.adviseAddingWrittenUntil(v, at); advice != "" {
		text += "; if it only has plain files, you can add the missing ones" + advice
	}
	return text
}

// backupsAround returns a part's last backup before a time, and the first one since lastCommit that should have the
// data which was in use at that time. Both may be nil.
func (p *part) backupsAround(
	v state.View, r *api.RestoreVolumeRequest, at, lastCommit time.Time,
) (before, after *api.Backup) {
	earlier := filter(p.candidates, func(b *api.Backup) bool { return takenAt(b).Before(at) })
	later := filter(p.unexpired, func(b *api.Backup) bool { return fitsConfirmedPlan(b, r) })
	// Data that has replaced the volume's, before or after that time, may come from any other time.
	inUse := p.copiesInUseAt(v, at)
	before = first(earlier, func(b *api.Backup) bool { return isGood(b) && isContinuedByAny(v, b, inUse) })
	later = filter(later, func(b *api.Backup) bool { return p.mayContinue(v, b, at) })
	return cmp.Or(before, preferGood(earlier)), oldestSince(later, lastCommit)
}

// chooseFilesFor gives a part the data that should have the most of the files which existed at a database's time.
func (p *part) chooseFilesFor(v state.View, r *api.RestoreVolumeRequest, db *part) {
	at := takenAt(db.chosen)
	before, after := p.backupsAround(v, r, at, db.lastCommit())
	p.candidates = nil
	p.isExplained = true

	// A set that was complete by the requested time can't have the mistake, even if it has fewer files than the last.
	completesSet := after != nil && follows(after, db.chosen) && fitsRequestedTime(after, r)
	switch {
	case completesSet || (after != nil && !hasLostFiles(before, after)):
		p.chosen = after
		p.note("%s gets its first backup after %s, so the database may refer to files that are missing: any that "+
			"were deleted %s%s", p.id, formatTime(at), formatPeriod(at, readUntil(after)), p.adviseAdding(v, before))
		if !isBackupOfAny(v, after, p.copiesInUseAt(v, at)) {
			p.note("the data of %s was replaced after %s, so that backup may be of other data than was in use then, "+
				"and lack more files; `orch volume ls --trash` lists the other copies", p.id, formatTime(at))
		}
	case after == nil && p.canKeepDataFor(v, at) && !isInConfirmedPlan(before, r):
		p.note("%s keeps its present data, as no backup has all that was written until %s, so the database may refer "+
			"to files that are missing: any that were deleted since then%s", p.id, formatTime(at),
			p.adviseAdding(v, before))
	case before != nil:
		p.chosen = before
		p.note("%s gets its last backup before %s, so the database may refer to files that are missing: any that "+
			"were written %s%s", p.id, formatTime(at), formatPeriod(takenAt(before), at),
			p.adviseAddingWrittenUntil(v, at))
	default:
		p.isExplained = false // it has no backup, which leftOutWarnings says
	}
}

// hasLostFiles reports whether deletions have outnumbered uploads between two backups, as when the mistake has deleted
// files, too. before may be nil.
func hasLostFiles(before, after *api.Backup) bool {
	if before == nil || !isGood(before) {
		return false // there is nothing better to go back to
	}
	return after.Files < before.Files
}

// canKeepDataFor reports whether a part's present data can stand for its data at a time.
func (p *part) canKeepDataFor(v state.View, at time.Time) bool {
	return p.hasData() && !p.row.Missing && wasInUseAt(v, p.row, at)
}

// isInConfirmedPlan reports whether an operator has confirmed a plan with a backup, which may be nil.
func isInConfirmedPlan(b *api.Backup, r *api.RestoreVolumeRequest) bool {
	return b != nil && hasConfirmedPlan(r) && fitsConfirmedPlan(b, r)
}
