package backup

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

// This file chooses backups that fit together, so that no restored database names a file that is missing. It starts
// from the files, and gives each database the backup that they follow. set.go has the terms and an example.

// part is a track of a stack in which something is restored or recovered.
type part struct {
	*track
	allowed []*api.Backup // those that it may get, newest first; empty: there is nothing to choose
	chosen  *api.Backup   // nil after matching: it keeps its data
}

// parts are the declared tracks of a stack, databases first.
type parts []*part

// allowedBackups returns the backups that a request may give to a track, newest first.
func (t *track) allowedBackups(v state.View, r *api.RestoreVolumeRequest) []*api.Backup {
	backups := t.usable
	if t.row != nil {
		backups = withoutDiscarded(backupsOfRow(v, t.row), t.row, r)
	}
	return filter(backups, func(b *api.Backup) bool { return isInTime(b, r) })
}

// partsAround returns the matched parts for a request about one row. In a recovery, the volumes that were lost with it
// take part even if another command recovers them, earlier or later, so that all commands arrive at the same set.
func partsAround(v state.View, r *api.RestoreVolumeRequest, c choice) (all parts) {
	for _, t := range ranked(subjectsOf(v, c.row.Stack())) {
		p := &part{track: t}
		if r.Recover && t.needsRecovery(v) {
			p.allowed = t.allowedBackups(v, r)
		}
		if t.row.Key() == c.row.Key() {
			// Matching may only change the backup of a lost row, and only if the operator hasn't named one.
			if r.Backup != "" || len(p.allowed) == 0 {
				p.chosen = c.backup
			}
		} else if r.Recover {
			p.chosen = t.recoveredFrom(takenAt(c.backup))
		}
		all = append(all, p)
	}
	all.match(r)
	return all
}

// needsRecovery reports whether a track's data is lost, and other replicas can't fill it again.
func (t *track) needsRecovery(v state.View) bool {
	return t.row != nil && operation.IsLost(v, t.row) && !v.CanRefill(t.row)
}

// recoveredFrom returns the backup that a track gets or has got from a recovery that started after a time, or nil.
func (t *track) recoveredFrom(since time.Time) *api.Backup {
	op := t.row.GetOperation()
	if op.GetKind() != api.OperationRecover || !op.StartedAt.AsTime().After(since) {
		return nil
	}
	if !t.row.Busy() && !op.Committed() {
		return nil // it has ended without changing the data
	}
	return first(t.usable, func(b *api.Backup) bool { return proto.Equal(b.TakenAt, op.TakenAt) })
}

// match chooses the backups that aren't chosen yet, from the files to the databases.
func (all parts) match(r *api.RestoreVolumeRequest) {
	for i, p := range slices.Backward(all) {
		if p.chosen == nil && len(p.allowed) > 0 {
			p.chosen = p.matchingBackup(r, all[:i], all[i+1:])
		}
	}
}

// matchingBackup returns the backup for a part. The later parts have theirs already, and the earlier ones come next.
func (p *part) matchingBackup(r *api.RestoreVolumeRequest, earlier, later parts) *api.Backup {
	if len(r.Expected) > 0 { // the operator has confirmed a plan
		if planned := newestAllowed(p.allowed, r); planned != nil {
			return planned
		}
	}
	newest := preferGood(p.allowed)
	// A backup outside of any set comes from an older release or from a request for one volume. A recovery takes it.
	if r.Recover && newest.Set == nil {
		return newest
	}
	// A recovery can't be reversed. So it doesn't give up days of rows because the backups of the files have stalled:
	// it ignores a set whose successor was already overdue when the newest backup was taken.
	isStale := func(b *api.Backup) bool { return r.Recover && takenAt(newest).After(overdueAt(b, p.spec)) }

	// A database gets the oldest backup that any later part follows, as all of those have the files for it.
	for _, b := range slices.Backward(p.allowed) {
		if slices.ContainsFunc(later, func(files *part) bool { return files.callsFor(p, b, isStale) }) {
			return b
		}
	}
	// Files get their newest backup for which all databases have one.
	complete := first(p.allowed, func(b *api.Backup) bool { return isGood(b) && p.completesSet(b, earlier) })
	if complete != nil && !isStale(complete) {
		return complete
	}
	return newest
}

// callsFor reports whether the data that a part will have follows backup b of the earlier part db.
func (p *part) callsFor(db *part, b *api.Backup, isStale func(*api.Backup) bool) bool {
	if p.chosen != nil {
		return isGood(b) && follows(p.chosen.Set, b) && !isStale(p.chosen)
	}
	// Files that keep their data count as well: an earlier recovery may have taken them back past db's newest backup.
	return p.comesAfter(db) && p.backupToFollow(db.track) == b && !isStale(b)
}

// completesSet reports whether a part's backup follows a good backup of each earlier part of its set that is restored.
func (p *part) completesSet(b *api.Backup, earlier parts) bool {
	isFollowed := func(other *api.Backup) bool { return isGood(other) && follows(b.Set, other) }
	for _, db := range earlier {
		if len(db.allowed) > 0 && p.comesAfter(db) && !slices.ContainsFunc(db.allowed, isFollowed) {
			return false
		}
	}
	return true
}

// comesAfter reports whether another part is in the same set, and is backed up before this one.
func (p *part) comesAfter(other *part) bool { return slices.Contains(p.earlier(), other.track) }

// hasRow reports whether a row, which may be new, has the data of a part.
func (p *part) hasRow(row *api.Volume) bool {
	return p.id == row.Id && (p.row == nil || p.row.Key() == row.Key())
}

// backupOf returns the backup that was chosen for a row, or else the fallback.
func (all parts) backupOf(row *api.Volume, fallback *api.Backup) *api.Backup {
	p := first(all, func(p *part) bool { return p.hasRow(row) })
	if p == nil || p.chosen == nil {
		return fallback
	}
	return p.chosen
}
