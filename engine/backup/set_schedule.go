package backup

import (
	"slices"
	"time"

	"orch/engine/api"
)

// isDueForSet reports whether its set needs a backup of a track now, whatever its own schedule says.
func (t *track) isDueForSet() bool {
	if earlier := t.earlierInSet(); len(earlier) > 0 {
		return slices.ContainsFunc(earlier, t.hasSetToComplete)
	}
	// Several databases have the first rank, and nothing to follow. The first of them sets the pace for the others.
	pacemaker := firstOrNil(t.set)
	return pacemaker != nil && pacemaker != t && t.isOutOfStepWith(pacemaker)
}

// hasSetToComplete reports whether an earlier track has begun a set for which this one has no backup yet.
func (t *track) hasSetToComplete(earlier *track) bool {
	begun := t.backupToFollow(earlier)
	return isInSet(begun) && !slices.ContainsFunc(t.unexpired, func(own *api.Backup) bool {
		return follows(own, begun)
	})
}

// isOutOfStepWith reports whether another track has started a regular backup since this one's newest.
func (t *track) isOutOfStepWith(other *track) bool {
	run := other.openOrLastRun(api.RunBackup)
	isRegular := isInSet(run) && !isRequested(run) && attemptOf(run) == 1
	if !isRegular {
		return false // or each retry of a failing database would cause a backup of all the others
	}
	// The margin keeps a track that has started just before the other one from running twice.
	margin := t.spec.Every.AsDuration() / 10
	return run.CreatedAt.AsTime().Sub(takenAt(t.newestOnTarget())) > margin
}

// setWait is a run's wait for the backup of an earlier volume.
type setWait struct {
	volume   string
	deadline time.Time // zero: until that backup's run has ended
}

// waitInSet returns what a run that hasn't started has to wait for in its set, or nil.
func (s *subject) waitInSet(queued *api.BackupRun, now time.Time) *setWait {
	t := s.trackOf(queued)
	if t == nil || queued.Kind != api.RunBackup {
		return nil
	}
	switch triggerOf(queued) {
	case byStackRequest:
		if earlier := first(rankedBefore(t.rank, t.stack), (*track).hasRequestedBackup); earlier != nil {
			return &setWait{volume: earlier.id}
		}
	case bySchedule:
		return t.scheduledWait(now)
	case byVolumeRequest: // it starts at once
	}
	return nil
}

// scheduledWait has files wait for a backup of their database that is in progress, so that they can follow it.
func (t *track) scheduledWait(now time.Time) *setWait {
	for _, earlier := range t.earlierInSet() {
		running := earlier.openRun(api.RunBackup)
		if running == nil {
			continue
		}
		if t.hasSetToComplete(earlier) {
			// They have yet to follow the database's previous backup. If its backups run back to back, waiting for
			// the next one would hold them up until their deadline each time.
			continue
		}
		if deadline := t.waitDeadline(running); now.Before(deadline) {
			return &setWait{earlier.id, deadline}
		}
	}
	return nil
}

// hasRequestedBackup reports whether an operator's backup of any copy of the subject is queued or in progress.
func (s *subject) hasRequestedBackup() bool {
	return slices.ContainsFunc(s.openRuns, func(r *api.BackupRun) bool {
		return r.Kind == api.RunBackup && isRequested(r)
	})
}

// waitDeadline returns until when a track's scheduled backup waits for the run of an earlier track. It gives up half
// of its grace period at most, so that a database that hangs can't make its files late.
func (t *track) waitDeadline(awaited *api.BackupRun) time.Time {
	every := t.spec.Every.AsDuration()
	due := awaited.CreatedAt.AsTime() // a first backup has no schedule to count from
	if newest := t.newestOnTarget(); newest != nil {
		due = takenAt(newest).Add(every)
	}
	return due.Add(grace(every) / 2)
}
