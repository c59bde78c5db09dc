package volumesnapshot

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// The life of a snapshot. row is the live copy of a volume, and snap is its snapshot: another generation on the same
// node, whose row is in the trash from the start.
//
//  1. When a rollout needs a snapshot (need.go), start adds its row, and a BackupRun that has the node fill it.
//  2. Usually the run has one step, BackupRunning. If the rollout stops the only writer first, advance takes the run
//     through BackupCopy while the old task runs, BackupStop until it has ended, and BackupLastPass.
//  3. Once the run has succeeded, the snapshot gets its TakenAt, and is complete. If the run fails, or the rollout no
//     longer needs it, the snapshot is purged.
//  4. A complete snapshot becomes the live copy in a rollback (rewind.go), or expires (retain.go).

// reportTimeout is how long after max_pause a node may report a last pass. It gives up by itself, and says why.
const reportTimeout = 15 * time.Second

// Next returns the changes of snapshots that are due. It is a loop of the leader, and nothing in it depends on a timer:
// package backup ends runs, and package volume purges the trash.
func Next(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	l := &loop{view: v, now: now, started: map[string]bool{}}
	for _, r := range v.OpenRollouts() {
		l.startNeeded(r)
	}
	var stacks []string
	for _, snap := range v.VolumeSnapshots() {
		stacks = append(stacks, snap.Stack())
		if state.IsIncomplete(snap) {
			l.advance(snap)
		}
	}
	for _, stack := range slices.Compact(stacks) { // the snapshots of a stack are adjacent
		// Both change the same rows by compare-and-set, so the second command would be refused.
		if rows := rewoundRows(v, stack, now); len(rows) > 0 {
			l.storeRows(rows...)
		} else {
			l.retain(stack)
		}
	}
	l.failRunsOfPurged()
	return l.commands, time.Time{}
}

// loop is the state of one call of Next.
type loop struct {
	view     state.View
	now      time.Time
	started  map[string]bool // by id of the volume: its next number and generation are taken
	commands []*api.Command
}

// storeRun adds a command that stores a run, together with any rows.
func (l *loop) storeRun(run *api.BackupRun, rows ...*api.Volume) {
	c := &api.ChangeBackups{PutRuns: []*api.BackupRun{run}}
	if len(rows) > 0 {
		c.Volumes = &api.ChangeVolumes{Put: rows}
	}
	l.add(c)
}

func (l *loop) storeRows(rows ...*api.Volume) {
	l.add(&api.ChangeBackups{Volumes: &api.ChangeVolumes{Put: rows}})
}

func (l *loop) add(c *api.ChangeBackups) {
	l.commands = append(l.commands, &api.Command{Kind: &api.Command_ChangeBackups{ChangeBackups: c}})
}

// advance takes an incomplete snapshot to its next step, or discards it.
func (l *loop) advance(snap *api.Volume) {
	v := l.view
	info := snap.Trash.Snapshot
	run := v.BackupRun(snap.Id, info.Run)
	if isUseless(v, snap, run) {
		snap = proto.CloneOf(snap)
		snap.Trash.Purge = true
		if run.Open() {
			l.storeRun(l.ended(run, api.OutcomeCancelled, phrase.SnapshotNeedless), snap)
		} else {
			l.storeRows(snap)
		}
		return
	}
	if run.Outcome == api.OutcomeSucceeded {
		l.storeRows(completed(snap, run.Work, l.now))
		return
	}
	if run.Work.GetError() != "" {
		return // package backup is about to end the run
	}

	rollout := v.Rollout(info.Rollout)
	switch run.Step {
	case api.BackupCopy:
		if run.Worked() {
			// The rollout may replace other replicas first, so the run waits for as long as that may take.
			l.enterStep(run, api.BackupStop, later(run.Deadline, rollout.Deadline))
		}
	case api.BackupStop:
		row := v.Volume(info.OfKey)
		// The last pass needs data at rest: no task writes now, and no old one can start again. HoldsTask holds the new
		// ones.
		if !mayRestartOldTask(v, rollout, row) && v.Writer(row) == nil {
			deadline := l.now.Add(run.Spec.MaxPause.AsDuration() + reportTimeout)
			l.enterStep(run, api.BackupLastPass, timestamppb.New(deadline))
		}
	default: // no step follows, and package backup ends the run
	}
}

func (l *loop) enterStep(run *api.BackupRun, step string, deadline *timestamppb.Timestamp) {
	run = proto.CloneOf(run)
	run.Step = step
	run.Deadline = deadline
	l.storeRun(run)
}

// isUseless reports whether an incomplete snapshot has to be discarded. Its run may be nil.
func isUseless(v state.View, snap *api.Volume, run *api.BackupRun) bool {
	if run == nil || hasFailed(run) || !isNeeded(v, snap, run) {
		return true
	}
	info := snap.Trash.Snapshot
	// OfKey is the row that is being copied. It exists, or the snapshot wouldn't be needed.
	if v.Volume(info.OfKey).Generation != run.Generation {
		return true // the volume has got other data meanwhile
	}
	return run.Step == api.BackupLastPass && info.ServedAt != nil // a task has started during the last pass
}

// isNeeded reports whether a rollout waits for an incomplete snapshot.
func isNeeded(v state.View, snap *api.Volume, run *api.BackupRun) bool {
	needsStop := run.Step != api.BackupRunning
	for _, svc := range v.ServicesOf(snap.Stack()) {
		n := needOf(v, v.Rollout(svc.RolloutId))
		// Only the rollout that has started a snapshot stops its tasks for it.
		providesStop := n.stopsFirst && svc.RolloutId == snap.Trash.Snapshot.Rollout
		if needsStop && !providesStop {
			continue
		}
		for _, row := range n.rows {
			if snapshotOf(v, n.rollout, row) == snap {
				return true
			}
		}
	}
	return false
}

// mayRestartOldTask reports whether a slot of a rollout's service on a row has yet to get the new version.
func mayRestartOldTask(v state.View, r *api.Rollout, row *api.Volume) bool {
	return slices.ContainsFunc(row.Slots, func(id string) bool {
		slot := v.Slot(id)
		return state.IsRegular(slot) && slot.ServiceId == r.ServiceId && slot.Version != r.ToVersion
	})
}

// completed returns a snapshot as it is after the last work of its run.
func completed(snap *api.Volume, work *api.BackupWork, now time.Time) *api.Volume {
	snap = proto.CloneOf(snap)
	snap.Exists = true
	snap.Missing = false
	snap.Mark = work.GetMark()
	snap.Empty = work.GetFiles() == 0 && work.GetSize() == 0
	info := snap.Trash.Snapshot
	info.TakenAt = cmp.Or(work.GetTakenAt(), timestamppb.New(now))
	// Apply sets ServedAt once a writer may have served clients, which rules out an automatic rewind.
	if info.ServedAt != nil {
		info.ServedAt = later(info.ServedAt, info.TakenAt) // earlier writes are in the snapshot
	}
	return snap
}

// failRunsOfPurged ends the runs whose snapshots are gone, or are being purged.
func (l *loop) failRunsOfPurged() {
	for _, run := range l.view.OpenBackupRuns() {
		if run.Kind != api.RunSnapshot {
			continue
		}
		snap := l.view.Volume(run.IntoKey)
		isGone := state.VolumeSnapshotOf(snap).GetRun() != run.Id
		if isGone || snap.Trash.Purge {
			l.storeRun(l.ended(run, api.OutcomeFailed, phrase.SnapshotPurged))
		}
	}
}

// ended returns a clone of an open run with an outcome.
func (l *loop) ended(run *api.BackupRun, outcome string, why *api.Phrase) *api.BackupRun {
	run = proto.CloneOf(run)
	run.Outcome = outcome
	run.ReasonPhrase = why
	run.EndedAt = timestamppb.New(l.now)
	return run
}

func later(a, b *timestamppb.Timestamp) *timestamppb.Timestamp {
	if b.AsTime().After(a.AsTime()) {
		return b
	}
	return a
}
