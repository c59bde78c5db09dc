package backup

import (
	"orch/engine/api"
	"orch/engine/state"
)

// track is what has a schedule and a retention of its own: a copy of a volume, or the cluster's state on one target.
type track struct {
	*subject
	copy      string
	target    string          // only for the cluster's state: a volume's track continues when its target changes
	spec      *api.BackupSpec // nil: no stack asks for backups
	row       *api.Volume     // nil: the cluster's state, or the copy doesn't exist
	unexpired []*api.Backup   // newest first
	origin    *api.Backup     // the newest backup whose data the row continues; may be nil

	// These are sorted by rank, and include the track itself. They are empty unless it comes from subjectsOf.
	set   []*track // the tracks of its stack with the same target and period
	stack []*track // all tracks that its stack declares
}

// matches reports whether backups and runs with that copy and target belong to the track.
func (t *track) matches(copy, target string) bool {
	return t.copy == copy && (t.target == "" || t.target == target)
}

func (t *track) owns(run *api.BackupRun) bool { return t.matches(run.Copy, run.Target) }

// openRun returns the track's run of a kind that is queued or in progress, or nil.
func (t *track) openRun(kind string) *api.BackupRun {
	return first(t.openRuns, func(run *api.BackupRun) bool { return run.Kind == kind && t.owns(run) })
}

// lastRun returns the track's run of a kind that has ended last, or nil.
func (t *track) lastRun(kind string) *api.BackupRun {
	return first(t.endedRuns, func(run *api.BackupRun) bool { return run.Kind == kind && t.owns(run) })
}

// openOrLastRun returns the track's open run of a kind, or else the one that has ended last, or nil.
func (t *track) openOrLastRun(kind string) *api.BackupRun {
	if run := t.openRun(kind); run != nil {
		return run
	}
	return t.lastRun(kind)
}

// hasData reports whether a track's copy exists, or has existed.
func (t *track) hasData() bool { return t.row.GetExists() }

// isDeclared reports whether the track should get new backups.
func (t *track) isDeclared() bool { return t.spec != nil }

// newest returns the newest backup on any target, or nil.
func (t *track) newest() *api.Backup { return firstOrNil(t.unexpired) }

// newestGood returns the newest backup that isn't refuted, or nil.
func (t *track) newestGood() *api.Backup { return first(t.unexpired, isGood) }

// newestOnTarget returns the newest backup on the declared target, or nil.
func (t *track) newestOnTarget() *api.Backup {
	return first(t.unexpired, func(b *api.Backup) bool { return b.Target == t.spec.GetTarget() })
}

// tasks returns the tasks that use the row, or have used it.
func (t *track) tasks(v state.View) (all []*api.Task) {
	for _, slot := range t.row.Slots {
		all = append(all, filter(v.TasksIn(slot), func(task *api.Task) bool {
			return task.NodeId == t.row.NodeId && task.Generations[t.id] == t.row.Generation
		})...)
	}
	return all
}
