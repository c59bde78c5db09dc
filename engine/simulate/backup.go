package simulate

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/state"
)

// targets is what the backup targets of a world hold, and what is wrong with them.
type targets struct {
	planner   *backup.Planner    // nil: nothing is scheduled, as in a plan, which shows only its release
	snapshots map[string][]Write // by id
	made      int                // how many snapshots there have been
	faults    map[string]string  // by name of a target
	damaged   map[string]bool    // by id of a snapshot
	leader    backupWorker       // does the runs of the cluster's state
}

// Restic is the version of restic on the nodes.
const Restic = "0.14.0"

// The faults of a target that take time.
const (
	Hangs  = "hangs"  // the work never ends
	Stalls = "stalls" // the work fails after stallTimeout
)

// stallTimeout is the default of restic.Repository.StallTimeout.
const stallTimeout = 5 * time.Minute

// AddTarget adds a backup target. From then on, the world schedules backups. every is the interval between
// backups of the cluster's state.
func (w *World) AddTarget(name string, every time.Duration) error {
	w.targets.planner = cmp.Or(w.targets.planner, &backup.Planner{})
	// The simulator never opens the credentials, so any value will do for Sealed.
	t := &api.BackupTarget{Name: name, Url: "/" + name, Sealed: []byte{1}, ClusterEvery: Duration(every)}
	return w.commit(&api.Command{Kind: &api.Command_PutBackupTarget{PutBackupTarget: t}})
}

// TargetFault makes the work on a target fail with a message, unless that is Hangs or Stalls. "" repairs the target,
// but a step that hangs already goes on hanging.
func (w *World) TargetFault(name, message string) { putInMap(&w.targets.faults, name, message) }

// Damage makes a backup unreadable.
func (w *World) Damage(id string) { putInMap(&w.targets.damaged, id, true) }

// ResticSnapshot returns the content of a backup, and whether its target has it.
func (w *World) ResticSnapshot(id string) (content []Write, ok bool) {
	content, ok = w.targets.snapshots[id]
	return content, ok
}

// RunBackup asks for backups or checks, as `orch backup run` and `orch backup verify` do.
func (w *World) RunBackup(r *api.RunBackupRequest) error {
	_, c, err := backup.Request(w.State.View(), r, operator, w.Now)
	return w.ChangeBackups(c, err)
}

// Restore starts a restore or a recovery, as `orch volume restore` and `orch volume recover` do.
func (w *World) Restore(r *api.RestoreVolumeRequest) (*backup.Restoration, error) {
	found := backup.Findings{Spans: map[string][]*api.HistorySpan{}}
	for _, q := range backup.SpanQueries(w.State.View(), r) {
		if spans, err := w.Spans(q.Task.Id, q.History.Volume); err == nil {
			found.Spans[q.Volume] = spans
		}
	}
	plan, err := backup.RestoreWith(w.State.View(), r, found, w.nextOperationID(), operator, w.Now)
	if err != nil {
		return nil, err
	}
	return plan, w.ChangeBackups(plan.Changes(), nil)
}

// ChangeBackups takes the two results of a function of package backup. It returns err if that is set, and otherwise
// commits c. A nil c means that there is nothing to change.
func (w *World) ChangeBackups(c *api.ChangeBackups, err error) error {
	if c != nil && err == nil {
		_, err = w.Propose(backup.Command(c))
	}
	return err
}

// nextBackups is the leader's loop for backups.
func (w *World) nextBackups(v state.View, now time.Time) ([]*api.Command, time.Time) {
	if w.targets.planner == nil {
		// Nothing is scheduled, but runs that exist anyway, such as a release's volume snapshots, still have to end.
		return backup.EndRuns(v, now)
	}
	return w.targets.planner.Next(v, now)
}

// nextStateBackups is the leader's loop that works on the backup runs of the cluster's own state.
func (w *World) nextStateBackups(v state.View, _ time.Time) ([]*api.Command, time.Time) {
	var runs []*api.BackupRun
	for _, run := range v.OpenBackupRuns() {
		if run.Subject == api.ClusterSubject {
			runs = append(runs, run)
		}
	}
	commands := w.targets.leader.advance(w, leaderHost{}, runs)
	return commands, w.targets.leader.nextStepEnd()
}

// noteBackups tells the planner of an entry.
func (w *World) noteBackups(deltas []state.Delta) {
	if p := w.targets.planner; p != nil {
		p.Note(state.Change{Index: w.index, Time: w.Now, Deltas: deltas})
	}
}

// forgetLeader drops what the leader knows of backups outside the log.
func (t *targets) forgetLeader() {
	t.leader = backupWorker{}
	if t.planner != nil {
		t.planner = &backup.Planner{}
	}
}

// JumpClock moves the clock as if it had been set wrongly. Until a later call has moved it back by the same amount, the
// planner of backups distrusts the time, and removes no old backups.
func (w *World) JumpClock(by time.Duration) {
	w.Now = w.Now.Add(by)
	if p := w.targets.planner; p != nil {
		*p = backup.Planner{Leap: p.Leap + by} // it forgets what it has planned by the old clock
	}
}

// store adds a restic snapshot, and returns its id.
func (t *targets) store(content []Write) string {
	t.made++
	id := fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, t.made)))
	putInMap(&t.snapshots, id, content)
	return id
}

// isBackupIntact reports whether a restic snapshot can be read.
func (w *World) isBackupIntact(id string) bool {
	if w.targets.damaged[id] {
		return false
	}
	_, exists := w.targets.snapshots[id]
	return exists || w.origin != nil // the copy of a cluster assumes that the real backups are there
}
