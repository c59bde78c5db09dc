package backup

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// A set is the tracks of a stack that have the same target and period. Its backups are taken in the order of their
// ranks, and each records which earlier ones it follows. DESIGN.md has the reasons.
//
// For example, a shop has a database whose rows name uploaded files. The database is the earlier track, and the files
// are the later one. A new backup of the database makes the files due, and their backup then follows it. Restored
// together, the two have a file for each row.
//
// The database's backup "begins" a set, and the files' backup "completes" it. A set has no row of its own, only the
// field Set of backups and runs:
//
//   - nil: the backup was made alone, and makes no other track due.
//   - otherwise: it is part of a set. Follows lists the earlier backups, and is empty for the first rank.
//   - On a run that is still queued, an empty Set only says that an operator has named the whole stack.
//
// t.set has the tracks of a track's set, and t.stack those of its whole stack. Both include t, and are sorted by rank.
// t.usable has the track's backups that haven't expired, newest first. A good backup is one that isn't refuted.
//
// schedule.go calls isDueForSet, start.go calls predecessor and placeInSet, and retention.go calls isFollowed.

// assignSets gives the declared tracks of a stack their sets.
func assignSets(subjects []*subject) {
	type schedule struct {
		target string
		every  time.Duration
	}
	all := ranked(subjects)
	sets := map[schedule][]*track{}
	for _, t := range all {
		key := schedule{t.spec.Target, t.spec.Every.AsDuration()}
		sets[key] = append(sets[key], t)
	}
	for _, set := range sets {
		for _, t := range set {
			t.set, t.stack = set, all
		}
	}
}

// ranked returns the declared tracks of a stack's volumes, databases first.
func ranked(subjects []*subject) (all []*track) {
	for _, s := range subjects {
		all = append(all, filter(s.tracks, func(t *track) bool { return t.spec != nil })...)
	}
	slices.SortStableFunc(all, func(a, b *track) int { return cmp.Compare(a.rank, b.rank) })
	return all
}

// loadInStack is like load, but the tracks know their sets.
func loadInStack(v state.View, id string) *subject {
	for _, s := range subjectsOf(v, api.StackOfSubject(id)) {
		if s.id == id {
			return s
		}
	}
	return load(v, id)
}

// earlier returns the tracks of its set that are backed up before this one.
func (t *track) earlier() []*track { return t.before(t.set) }

// before returns the tracks with a lower rank than this one. all is its set or its stack.
func (t *track) before(all []*track) []*track {
	for i, other := range all {
		if other.rank == t.rank {
			return all[:i]
		}
	}
	return nil
}

// follows reports whether a later backup or run, given by its field Set, began after b was complete. place may be nil.
func follows(place *api.BackupSet, b *api.Backup) bool {
	return slices.Contains(place.GetFollows(), b.ShortID())
}

// backupToFollow returns the backup of an earlier track that this one's next backup follows, or nil.
func (t *track) backupToFollow(earlier *track) *api.Backup {
	newest := first(earlier.usable, func(b *api.Backup) bool { return b.Target == earlier.spec.Target && isGood(b) })
	// A track's first backup follows the newest one, wherever its data has come from.
	if newest == nil || len(t.usable) == 0 {
		return newest
	}
	// ChosenAt is when this track's row last got other data, as by a restore, a move or an undelete.
	isReplacedSince := takenAt(newest).Before(t.row.GetChosenAt().AsTime())
	if !isReplacedSince {
		return newest
	}
	// Files that were restored lack what the database's newer backups name. For example, if they went back to Monday's
	// backup, their origin, they still only follow the database's backup of Monday. Without an origin, they follow
	// none.
	return first(earlier.usable, func(b *api.Backup) bool { return follows(t.origin.GetSet(), b) })
}

// isRequestedAlone reports whether an operator has asked for a queued run by naming its volume, and not its stack.
func isRequestedAlone(queued *api.BackupRun) bool { return isRequested(queued) && queued.Set == nil }

// placeInSet returns the BackupRun.set of a queued backup that starts now, or nil if it belongs to no set.
func (t *track) placeInSet(queued *api.BackupRun) *api.BackupSet {
	set := t.set
	if queued.Set != nil { // an operator has named the stack, which makes a set of all its volumes
		set = t.stack
	}
	if len(set) < 2 {
		return nil
	}
	// A request for one volume must not make others due, as their backups may stop tasks. So it can only end a set.
	endsSet := t.rank > set[0].rank && t.rank == set[len(set)-1].rank
	if isRequestedAlone(queued) && !endsSet {
		return nil
	}
	place := &api.BackupSet{}
	for _, earlier := range t.before(set) {
		if b := t.backupToFollow(earlier); b != nil {
			place.Follows = append(place.Follows, b.ShortID())
		}
	}
	return place
}

// isBehind reports whether an earlier track has begun a set that this one has yet to complete.
func (t *track) isBehind(earlier *track) bool {
	begun := t.backupToFollow(earlier)
	if begun.GetSet() == nil {
		return false // there is no such backup, or it was made alone
	}
	return !slices.ContainsFunc(t.usable, func(own *api.Backup) bool { return follows(own.Set, begun) })
}

// isDueForSet reports whether its set needs a backup of a track now, whatever its own schedule says.
func (t *track) isDueForSet() bool {
	if len(t.set) == 0 || t == t.set[0] {
		return false // the head of a set only goes by its own schedule
	}
	head := t.set[0]
	if head.rank < t.rank {
		return slices.ContainsFunc(t.earlier(), t.isBehind)
	}
	// This track has the first rank too, such as a second database, so it has nothing to follow. It is due whenever the
	// head starts a scheduled run, which keeps the two in step. The head's retries and requested runs don't count.
	run := head.openOrLastRun(api.RunBackup)
	if run.GetSet() == nil || isRequested(run) || run.Failures > 0 {
		return false
	}
	// The margin keeps a track that has started just before the head from running twice. A track without a backup is
	// due, as takenAt(nil) is the Unix epoch.
	margin := t.spec.Every.AsDuration() / 10
	return run.CreatedAt.AsTime().Sub(takenAt(t.newest())) > margin
}

// predecessor returns an earlier track whose backup a queued run waits for, or nil, and the deadline of that wait if
// it has one. t may be nil.
func (t *track) predecessor(queued *api.BackupRun, now time.Time) (awaited *track, until time.Time) {
	if t == nil || queued.Kind != api.RunBackup || isRequestedAlone(queued) {
		return nil, time.Time{}
	}
	if isRequested(queued) { // for the whole stack, so it waits until the earlier runs end or time out
		return first(t.before(t.stack), (*track).hasRequestedBackup), time.Time{}
	}
	for _, earlier := range t.earlier() {
		running := earlier.openRun(api.RunBackup)
		if running == nil {
			continue
		}
		if t.isBehind(earlier) {
			continue // this run completes the set of the earlier track's previous backup, so it needn't wait
		}
		if deadline := t.waitDeadline(running); now.Before(deadline) {
			return earlier, deadline
		}
	}
	return nil, time.Time{}
}

// hasRequestedBackup reports whether an operator's backup of any copy of the subject is queued or in progress.
func (s *subject) hasRequestedBackup() bool {
	return slices.ContainsFunc(s.open, func(r *api.BackupRun) bool { return r.Kind == api.RunBackup && isRequested(r) })
}

// waitDeadline returns until when a track's scheduled backup waits for the run of an earlier track. It gives up half
// of its grace period at most, so that a database that hangs can't make its files late.
func (t *track) waitDeadline(awaited *api.BackupRun) time.Time {
	every := t.spec.Every.AsDuration()
	due := awaited.CreatedAt.AsTime()
	if newest := t.newest(); newest != nil {
		due = takenAt(newest).Add(every)
	}
	return due.Add(grace(every) / 2)
}

// isFollowed reports whether retention has to keep one of a track's backups for the sake of a later track.
func (t *track) isFollowed(b *api.Backup) bool {
	return slices.ContainsFunc(t.set, func(other *track) bool { return other.rank > t.rank && other.dependsOn(b) })
}

// dependsOn reports whether a track needs a backup of an earlier track to complete one of its own sets.
func (t *track) dependsOn(b *api.Backup) bool {
	if follows(t.openRun(api.RunBackup).GetSet(), b) {
		return true
	}
	// The newest complete set always stays whole, so that a restore finds a match.
	newestInSet := first(t.usable, func(own *api.Backup) bool { return isGood(own) && len(own.Set.GetFollows()) > 0 })
	if follows(newestInSet.GetSet(), b) {
		return true
	}
	// Older sets only stay whole if both have the same policy. Otherwise this track's would override the other's.
	return slices.ContainsFunc(t.usable, func(own *api.Backup) bool {
		return follows(own.Set, b) && proto.Equal(own.Spec.GetKeep(), b.Spec.GetKeep())
	})
}
