package backup

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// subject is a volume or the cluster's state, with all its rows.
type subject struct {
	id        string
	release   *api.Release     // whose declarations are in force; nil: there is none
	backups   []*api.Backup    // newest first, with those that have expired
	openRuns  []*api.BackupRun // with those that the pass has started
	endedRuns []*api.BackupRun // the last to end first
	tracks    []*track
	rank      rank // 0: it isn't a declared volume
}

// Unexpired returns the backups of a subject that haven't expired, newest first.
func Unexpired(v state.View, subject string) []*api.Backup {
	return filter(v.BackupsOf(subject), func(b *api.Backup) bool { return b.ExpiredAt == nil })
}

// track returns the track of a backup or a run, or nil.
func (s *subject) track(copy, target string) *track {
	return first(s.tracks, func(t *track) bool { return t.matches(copy, target) })
}

// trackOf returns the track of a run, or nil if its copy is gone.
func (s *subject) trackOf(run *api.BackupRun) *track { return s.track(run.Copy, run.Target) }

// hasUnexpiredOn reports whether the subject has a backup on a target that hasn't expired.
func (s *subject) hasUnexpiredOn(target string) bool {
	return slices.ContainsFunc(s.backups, func(b *api.Backup) bool { return b.Target == target && b.ExpiredAt == nil })
}

func (s *subject) isCluster() bool { return s.id == api.ClusterSubject }

// isBeingRead reports whether an open run reads a backup. A run that makes a backup doesn't count: its field Backup
// only names the previous one.
func (s *subject) isBeingRead(b *api.Backup) bool {
	return slices.ContainsFunc(s.openRuns, func(r *api.BackupRun) bool {
		return r.Kind != api.RunBackup && r.Backup.GetId() == b.Id
	})
}

// lastForget returns the last forget run that has ended on a target, or nil.
func (s *subject) lastForget(target string) *api.BackupRun {
	return s.previousRun(&api.BackupRun{Target: target, Kind: api.RunForget})
}

// previousRun returns the last run that has ended with the same kind, target and copy, or nil.
func (s *subject) previousRun(run *api.BackupRun) *api.BackupRun {
	return first(s.endedRuns, func(r *api.BackupRun) bool {
		return r.Kind == run.Kind && r.Target == run.Target && r.Copy == run.Copy
	})
}
