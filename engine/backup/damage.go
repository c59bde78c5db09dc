package backup

import "orch/engine/api"

// result is the work of a run or the check of a backup. It may be a nil pointer.
type result interface {
	GetError() string
	GetErrorCode() string
}

// errorCode returns the kind of a result's error, or "" if it has none.
func errorCode(r result) string {
	if r.GetError() == "" {
		return ""
	}
	if code := r.GetErrorCode(); code != "" {
		return code
	}
	return legacyErrorCode(r.GetError())
}

// foundDamage reports whether a result blames the repository, and not the node, the network or a job.
func foundDamage(r result) bool { return errorCode(r) == api.BackupErrorDamaged }

// isKeyless reports whether the repository of a backup has lost its keys, according to the last run that tried to write
// to it.
func (s *subject) isKeyless(b *api.Backup) bool {
	last := first(s.endedRuns, func(r *api.BackupRun) bool {
		return r.Kind == api.RunBackup && r.Target == b.Target && r.Outcome != api.OutcomeCancelled
	})
	return errorCode(last.GetWork()) == api.BackupErrorKeyless
}

// lastRead returns the last verification or restore that shows whether the track's backups can be read, or nil.
func (t *track) lastRead() *api.BackupRun {
	return first(t.endedRuns, func(run *api.BackupRun) bool { return t.owns(run) && isConclusiveRead(run) })
}

// isConclusiveRead reports whether a run has got as far as reading a backup. One that was cancelled, or has failed
// because of its node, says nothing about the target.
func isConclusiveRead(run *api.BackupRun) bool {
	reads := run.Kind == api.RunVerify || run.Kind == api.RunRestore
	if !reads || run.Work == nil {
		return false
	}
	// The read has worked, has shown that the backup is bad, or has itself failed.
	return run.Work.Error == "" || run.Work.Refuted || run.Work.Unreadable
}
