package render

import "orch/engine/api"

// What people read instead of "ok" if a recent backup is not the whole truth. BackupStatus.state doesn't have these
// values, because the doctor of release 0.2.0 takes any state that it doesn't know for a failure.
const (
	BackupBlocked = "blocked" // the next backup can't start, as when the volume's node is down
	BackupEmpty   = "empty"   // the last backup has no files
)

// BackupState returns the state of a subject's backups as it is shown.
func BackupState(s *api.BackupStatus) string {
	switch {
	case s.State != api.BackupOK:
		return s.State
	case s.Problem != "":
		return BackupBlocked
	case s.Last.IsEmpty():
		return BackupEmpty
	}
	return s.State
}
