package backup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

// This file chooses backups that fit together, so that no restored database names a file that is missing. A backup of
// files "follows" a backup of a database if it began after that one was complete. It then has all files that the
// database's rows name. set.go records that relation.
//
// For example, a shop has the database backups d1, d2 and d3, and the backups of uploads u1 and u2, which follow d1 and
// d2. The run for u3 has failed. Matching starts with the uploads, which get u2. The database then gets d2, because d3
// may name files that u2 lacks.
//
// "Database" and "files" are roles within a pair: the part with the lower rank (rank.go) is the database. In a stack
// with three ranks, the middle part has both roles.

// part is a track of a stack in which something is restored or recovered.
type part struct {
	*track
	candidates []*api.Backup // among which matching chooses, newest first
	chosen     *api.Backup   // nil: it keeps its data, unless it has candidates and is yet to be matched

	replay      operation.Content // set if it is filled from its history; chosen then stands for that
	refusal     error             // why it can't be restored
	notes       []string          // warnings about its own choice
	isExplained bool              // its notes say how it fails to match, so it isn't compared with other parts
	isRecovered bool              // an earlier command has already given it the chosen data

	fallsBackToDump bool // its history can't serve the request, so it gets one of its own backups
}

func (p *part) note(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

func (p *part) isReplayed() bool { return p.replay.Replay != nil }

// content returns what a part is filled with, or the zero value. p may be nil.
func (p *part) content() operation.Content {
	if p == nil {
		return operation.Content{}
	}
	return cmp.Or(p.replay, operation.Content{Backup: p.chosen})
}

// keepsData reports whether a part that has been matched gets no backup.
func (p *part) keepsData() bool { return p.chosen == nil }

// parts are the declared tracks of a stack, databases first.
type parts []*part

// allowedBackups returns the backups that a request may give to a track, newest first.
func (t *track) allowedBackups(v state.View, r *api.RestoreVolumeRequest) []*api.Backup {
	backups := t.unexpired
	if t.row != nil { // its copy may have had other names, so the row can have backups that the track lacks
		backups = withoutDiscarded(v, backupsOfRow(v, t.row), t.row, r)
	}
	return filter(backups, func(b *api.Backup) bool { return fitsRequestedTime(b, r) })
}

// partsAround returns the matched parts for a request about one row.
func partsAround(v state.View, r *api.RestoreVolumeRequest, c choice, found Findings, now time.Time) (all parts) {
	for _, t := range withoutHistories(v, declaredByRank(subjectsOf(v, c.row.Stack()))) {
		switch {
		case r.Recover:
			all = append(all, t.partInRecovery(v, r, c, found, now))
		case t.row.Key() == c.row.Key():
			p := &part{track: t, chosen: c.backup}
			p.noteUnusedHistory(v, r)
			all = append(all, p)
		default: // a restore leaves the other volumes alone, and only warns if they don't match
			all = append(all, &part{track: t})
		}
	}
	all.match(r)
	return all
}

// partInRecovery returns a track's part in the recovery of c.row. The volumes that were lost with that row are matched
// even if another command recovers them, earlier or later, so that all commands arrive at the same set.
func (t *track) partInRecovery(
	v state.View, r *api.RestoreVolumeRequest, c choice, found Findings, now time.Time,
) *part {
	p := &part{track: t}
	if t.needsRecovery(v) {
		p.candidates = t.allowedBackups(v, r)
	}
	isRequested := t.row.Key() == c.row.Key()
	if !isRequested {
		// An earlier command may have recovered this volume from the same loss, which fixes its backup. c.row was
		// intact when c.backup was taken, so a recovery from before then was about another loss.
		p.followRecoverySince(v, takenAt(c.backup))
	} else if r.Backup != "" {
		p.chosen = c.backup // the operator has named it, and the others have to match it
		p.noteUnusedHistory(v, r)
	}
	if p.chosen == nil && t.needsRecovery(v) {
		p.useHistory(v, r, found, now)
	}
	if isRequested && p.chosen == nil && len(p.candidates) == 0 {
		p.chosen = c.backup // there is nothing to match, as for a replica that could also be refilled
	}
	return p
}

// needsRecovery reports whether a track's data is lost, and other replicas can't fill it again.
func (t *track) needsRecovery(v state.View) bool {
	return t.row != nil && operation.IsLost(v, t.row) && !v.CanRefill(t.row)
}

// followRecoverySince chooses what a part gets or has got from a recovery that started after a time, if there is one.
func (p *part) followRecoverySince(v state.View, since time.Time) {
	op := p.row.GetOperation()
	if op.GetKind() != api.OperationRecover || !op.StartedAt.AsTime().After(since) {
		return
	}
	if !p.row.Busy() && !op.Committed() {
		return // it has ended without changing the data
	}
	if op.Committed() && p.needsRecovery(v) {
		return // it is lost again, and may have newer data by now
	}
	p.isRecovered = op.Committed()
	if op.Replay != nil {
		p.setReplay(operation.Content{Replay: op.Replay})
		return
	}
	// An operation doesn't store the id of its backup, only that backup's time.
	p.chosen = first(p.unexpired, func(b *api.Backup) bool { return proto.Equal(b.TakenAt, op.TakenAt) })
}

// match chooses the backups that aren't chosen yet, from the files to the databases.
func (all parts) match(r *api.RestoreVolumeRequest) {
	for i, p := range slices.Backward(all) {
		if p.chosen == nil && len(p.candidates) > 0 {
			p.chosen = p.matchingBackup(r, all[:i], all[i+1:])
		}
	}
}

// matchingBackup returns the backup for a part. The later parts are decided already, and the earlier ones come next.
func (p *part) matchingBackup(r *api.RestoreVolumeRequest, earlier, later parts) *api.Backup {
	if hasConfirmedPlan(r) { // a backup that was made since then must not change the choice
		if planned := newestAllowed(p.candidates, r); planned != nil {
			return planned
		}
		// The plan has no backup for this part. If the part is restored, describePlan refuses the request.
	}
	newest := preferGood(p.candidates)
	// A backup outside of any set comes from an older version of orch, or from a request for one volume. It was never
	// meant to have a match, so a recovery doesn't skip it for lacking one.
	if r.Recover && !isInSet(newest) {
		return newest
	}
	// Both roles are tried for each part. The last part has no later ones, so only the second rule can apply to it.
	if b := p.matchAsDatabase(r, later); b != nil {
		return b
	}
	if b := p.matchAsFiles(r, earlier); b != nil {
		return b
	}
	return newest // nothing matches, and match_warnings.go tells the operator if that matters
}

// matchAsDatabase returns the oldest of a part's backups that the data of any later part follows, or nil. It takes the
// oldest because files that follow a newer backup are also new enough for that one.
func (p *part) matchAsDatabase(r *api.RestoreVolumeRequest, later parts) *api.Backup {
	for _, b := range slices.Backward(p.candidates) {
		if slices.ContainsFunc(later, func(files *part) bool { return p.isMatchFor(r, b, files) }) {
			return b
		}
	}
	return nil
}

// isMatchFor reports whether backup b of a database is the one that fits the data which some files will have.
func (p *part) isMatchFor(r *api.RestoreVolumeRequest, b *api.Backup, files *part) bool {
	if files.keepsData() {
		// Their present data fits the backup that their next backup would follow.
		return files.comesAfter(p) && files.backupToFollow(p.track) == b && !p.isTooOldToRecover(r, b)
	}
	// Their backup lists what it follows, even if the two no longer have the same schedule.
	return isGood(b) && follows(files.chosen, b) && !p.isTooOldToRecover(r, files.chosen)
}

// matchAsFiles returns a part's newest good backup for which all earlier parts have a match, or nil.
func (p *part) matchAsFiles(r *api.RestoreVolumeRequest, earlier parts) *api.Backup {
	complete := first(p.candidates, func(b *api.Backup) bool { return isGood(b) && p.hasMatchInAll(b, earlier) })
	if complete == nil || p.isTooOldToRecover(r, complete) {
		return nil
	}
	return complete
}

// isTooOldToRecover reports whether a recovery would lose too much of a part's data by going back to a set. The set
// is too old if the next one, by this part's schedule, was already overdue when the part's newest backup was taken.
// lastOfSet dates the set: it is the files' backup, or the database's if the files get none.
//
// For example, the backups of the uploads have failed for three days, while the database's went on. A recovery can't be
// reversed, so it must not give up three days of rows. It takes the newest backup instead.
func (p *part) isTooOldToRecover(r *api.RestoreVolumeRequest, lastOfSet *api.Backup) bool {
	return r.Recover && takenAt(preferGood(p.candidates)).After(overdueAt(lastOfSet, p.spec))
}

// hasMatchInAll reports whether b follows a good backup of each earlier part of its set that is restored.
func (p *part) hasMatchInAll(b *api.Backup, earlier parts) bool {
	isFollowed := func(other *api.Backup) bool { return isGood(other) && follows(b, other) }
	for _, db := range earlier {
		if len(db.candidates) > 0 && p.comesAfter(db) && !slices.ContainsFunc(db.candidates, isFollowed) {
			return false
		}
	}
	return true
}

// comesAfter reports whether another part is in the same set, and is backed up before this one.
func (p *part) comesAfter(other *part) bool { return slices.Contains(p.earlierInSet(), other.track) }

// hasRow reports whether a row has the data of a part. A part whose copy doesn't exist has no row of its own, and
// matches any row of its volume.
func (p *part) hasRow(row *api.Volume) bool {
	return p.id == row.Id && (p.row == nil || p.row.Key() == row.Key())
}

// of returns the part of a row, or nil.
func (all parts) of(row *api.Volume) *part {
	return first(all, func(p *part) bool { return p.hasRow(row) })
}

// refusalFor returns why a row can't be restored, or nil.
func (all parts) refusalFor(row *api.Volume) error {
	if p := all.of(row); p != nil {
		return p.refusal
	}
	return nil
}

// follow gives the parts what an operation in progress restores, so that a repeated command warns about that.
func (all parts) follow(running *operation.Started) {
	for i, row := range running.Rows {
		p, run := all.of(row), running.Runs[i]
		switch {
		case p == nil:
			continue
		case run.Replay != nil:
			p.setReplay(operation.Content{Backup: run.Backup, Replay: run.Replay})
			p.notes = nil
		case p.chosen.GetId() != run.Backup.GetId():
			*p = part{track: p.track, chosen: run.Backup}
		}
	}
}
