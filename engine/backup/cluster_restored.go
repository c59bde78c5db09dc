package backup

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// keepAllFor is how long a restored cluster neither expires nor removes any backup.
const keepAllFor = 24 * time.Hour

// Restored returns the commands for a state that may be older than its targets, as after a restore. The runs that are
// open in it are long over, so it ends them. Whoever restores a cluster may need any backup, so it also adds an ended
// run of the kind restore for each target. keepAllUntil finds that mark, and keeps all backups for a day.
func Restored(v state.View, now time.Time) []*api.Command {
	c := &api.ChangeBackups{}
	for _, run := range v.OpenBackupRuns() {
		if run.Subject == api.ClusterSubject {
			// A saved state always includes the open run that made it. That run hasn't failed, so it is only deleted.
			c.DeleteRuns = append(c.DeleteRuns, run)
		} else {
			c.PutRuns = append(c.PutRuns, withOutcome(run, api.OutcomeFailed, phrase.ClusterRestored, now))
		}
	}
	for _, target := range v.BackupTargets() {
		run := newRun(v, &subject{id: api.ClusterSubject}, api.RunRestore, target.Name, "", nil, now)
		c.PutRuns = append(c.PutRuns, withOutcome(run, api.OutcomeSucceeded, nil, now))
	}
	if len(c.PutRuns) == 0 { // there is no target, and so no run of the state to delete either
		return nil
	}
	return []*api.Command{Command(c)}
}

// keepAllUntil returns until when no backup may go because the cluster was restored, or the zero time.
func keepAllUntil(v state.View) time.Time {
	run := first(v.BackupRunsOf(api.ClusterSubject), func(r *api.BackupRun) bool { return r.Kind == api.RunRestore })
	if run == nil {
		return time.Time{}
	}
	return run.CreatedAt.AsTime().Add(keepAllFor)
}
