package backup

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

const (
	// keptRuns is how many ended runs of each kind, target and copy stay.
	keptRuns = 3
	// keepOrphanedRuns is how long runs stay whose subject has neither data nor backups.
	keepOrphanedRuns = 24 * time.Hour
)

// trim deletes the ended runs of a subject that nobody needs any more.
func (p *pass) trim(s *subject) {
	type series struct{ kind, target, copy string }
	counts := map[series]int{}
	isGone := s.hasOnlyRunsLeft(p.v)
	var obsolete []*api.BackupRun
	for _, run := range s.endedRuns { // the newest first
		key := series{run.Kind, run.Target, run.Copy}
		counts[key]++
		if s.needsRun(p.v, run) {
			continue
		}
		if counts[key] > keptRuns || (isGone && p.reachedOrWake(run.EndedAt.AsTime().Add(keepOrphanedRuns))) {
			obsolete = append(obsolete, run)
		}
	}
	if len(obsolete) > 0 {
		p.propose(&api.ChangeBackups{DeleteRuns: obsolete})
	}
}

// hasOnlyRunsLeft reports whether a subject has no declaration, no backups, no data, and no repository to delete.
func (s *subject) hasOnlyRunsLeft(v state.View) bool {
	if len(s.tracks) > 0 || len(s.backups) > 0 || len(v.Copies(s.id)) > 0 {
		return false
	}
	// A preview's runs are the only record that its repository has yet to be deleted (orphan.go).
	return !slices.ContainsFunc(s.endedRuns, (*api.BackupRun).GetDisposable)
}

// needsRun reports whether an ended run stays, however old it is.
func (s *subject) needsRun(v state.View, run *api.BackupRun) bool {
	if row := v.Volume(run.VolumeKey); row.Busy() && row.Operation.Run == run.Id {
		return true // an operation in progress refers to it
	}
	if v.Volume(run.IntoKey).GetTrash().GetSnapshot().GetRun() == run.Id {
		return true // a volume snapshot refers to it
	}
	// A failed read is a problem until one succeeds, and only the runs record that.
	t := s.trackOf(run)
	return t != nil && t.lastRead() == run
}
