package backup

import (
	"cmp"
	"slices"

	"orch/engine/api"
)

// A set is the tracks of a stack that have the same target and interval. For example, a shop has a database whose rows
// name uploaded files. A backup of the database begins a set, and makes the files due. Their backup then follows it,
// and completes the set. Restored together, the two have a file for each row.
//
// This file decides what a backup follows, and set_schedule.go when it starts.

// declaredByRank returns the declared tracks of a stack's volumes, databases first.
func declaredByRank(subjects []*subject) (all []*track) {
	for _, s := range subjects {
		all = append(all, filter(s.tracks, (*track).isDeclared)...)
	}
	slices.SortStableFunc(all, func(a, b *track) int { return cmp.Compare(a.rank, b.rank) })
	return all
}

// earlierInSet returns the tracks of its set that are backed up before this one.
func (t *track) earlierInSet() []*track { return rankedBefore(t.rank, t.set) }

// rankedBefore returns the tracks with a lower rank. The list is sorted by rank.
func rankedBefore(r rank, tracks []*track) []*track {
	n := 0
	for n < len(tracks) && tracks[n].rank < r {
		n++
	}
	return tracks[:n]
}

// setMember is a backup, or the run that makes one. Its Set is nil if it is made alone. It may be a nil pointer.
type setMember interface{ GetSet() *api.BackupSet }

func isInSet(m setMember) bool { return m.GetSet() != nil }

// follows reports whether later began after earlier was complete.
func follows(later setMember, earlier *api.Backup) bool {
	return slices.Contains(later.GetSet().GetFollows(), earlier.ShortID())
}

// backupToFollow returns the backup of an earlier track that this one's next backup follows, or nil.
func (t *track) backupToFollow(earlier *track) *api.Backup {
	newest := first(earlier.unexpired, func(b *api.Backup) bool { return b.Target == earlier.spec.Target && isGood(b) })
	// A track without backups can't have gone back to one of them, so its first one follows the newest.
	if newest == nil || len(t.unexpired) == 0 {
		return newest
	}
	dataArrivedAt := t.row.GetChosenAt().AsTime() // its last restore, move or undelete
	if !takenAt(newest).Before(dataArrivedAt) {
		return newest
	}
	// Files that went back to Monday's backup lack what the database's newer backups name. So they still only follow
	// the database's backup of Monday. Files that come from none of their backups follow nothing.
	return first(earlier.unexpired, func(b *api.Backup) bool { return follows(t.origin, b) })
}

// trigger is what has caused a backup.
type trigger int

const (
	bySchedule      trigger = iota
	byVolumeRequest         // orch backup run STACK/VOLUME
	byStackRequest          // orch backup run STACK
)

// markAsStackRequest records that trigger in a queued run. The field Set is unused until the run starts.
func markAsStackRequest(queued *api.BackupRun) { queued.Set = &api.BackupSet{} }

func triggerOf(queued *api.BackupRun) trigger {
	switch {
	case !isRequested(queued):
		return bySchedule
	case queued.Set == nil:
		return byVolumeRequest
	}
	return byStackRequest
}

// placeInSet returns the Set of a backup that starts now, or nil if it is made alone.
func (t *track) placeInSet(cause trigger) *api.BackupSet {
	set := t.set
	if cause == byStackRequest {
		set = t.stack // all of its volumes, whatever their targets and intervals
	}
	if len(set) < 2 {
		return nil
	}
	// A request for one volume must not make others due, as their backups may stop tasks. So it begins no set. But
	// files may complete the set of their database, because no track comes after them.
	hasEarlier := set[0].rank < t.rank
	hasLater := set[len(set)-1].rank > t.rank
	if cause == byVolumeRequest && (!hasEarlier || hasLater) {
		return nil
	}
	place := &api.BackupSet{} // it stays empty for the first rank, whose backup begins the set
	for _, earlier := range rankedBefore(t.rank, set) {
		if b := t.backupToFollow(earlier); b != nil {
			place.Follows = append(place.Follows, b.ShortID())
		}
	}
	return place
}
