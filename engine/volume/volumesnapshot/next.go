package volumesnapshot

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// The limits of a volume that has no BackupSpec.
const (
	defaultMaxPause = 30 * time.Second
	defaultTimeout  = 12 * time.Hour
)

// reportTimeout is how long after max_pause a node may report a last pass. It gives up by itself, and says why.
const reportTimeout = 15 * time.Second

// Next returns the changes of snapshots that are due. It is a loop of the leader, and nothing in it depends on a timer:
// package backup ends runs, and package volume purges the trash.
func Next(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	l := &loop{view: v, now: now, started: map[string]bool{}}
	for _, r := range v.OpenRollouts() {
		n := needOf(v, r)
		for _, row := range n.rows {
			// An operation ends soon, as its stack has changed.
			if of(v, r, row) == nil && !l.started[row.Id] && !row.Busy() && n.failure(v, row) == nil &&
				!v.Stack(row.Stack()).GetStopped() {
				l.start(n, row)
			}
		}
	}
	var stacks []string
	for _, snap := range v.VolumeSnapshots() {
		if stacks = append(stacks, snap.Stack()); state.IsIncomplete(snap) {
			l.advance(snap)
		}
	}
	for _, stack := range slices.Compact(stacks) {
		if !l.rewind(stack) {
			l.retain(stack)
		}
	}
	for _, run := range v.OpenBackupRuns() {
		snap := v.Volume(run.IntoKey)
		if run.Kind == api.RunSnapshot && (state.VolumeSnapshotOf(snap).GetRun() != run.Id || snap.Trash.Purge) {
			l.commit(l.ended(run, api.OutcomeFailed, phrase.SnapshotPurged))
		}
	}
	return l.commands, time.Time{}
}

// loop is the state of one call of Next.
type loop struct {
	view     state.View
	now      time.Time
	started  map[string]bool // by id of the volume: its next number and generation are taken
	commands []*api.Command
}

// commit adds a command that stores a run, which may be nil, and rows.
func (l *loop) commit(run *api.BackupRun, rows ...*api.Volume) {
	c := &api.ChangeBackups{}
	if run != nil {
		c.PutRuns = []*api.BackupRun{run}
	}
	if len(rows) > 0 {
		c.Volumes = &api.ChangeVolumes{Put: rows}
	}
	l.commands = append(l.commands, &api.Command{Kind: &api.Command_ChangeBackups{ChangeBackups: c}})
}

// start creates the snapshot of a row, with the run that fills it.
func (l *loop) start(n need, row *api.Volume) {
	l.started[row.Id] = true
	r, created := n.rollout, later(timestamppb.New(l.now), n.rollout.CreatedAt) // by another leader's clock
	declared := spec.DeclaredVolume(l.view.Release(row.Stack(), r.Release).GetSpec(), row.Name()).GetBackup()
	run := &api.BackupRun{
		Subject: row.Id, Id: fmt.Sprintf("snapshot-%x-%x-%d", l.now.Unix(), l.view.Index(), len(l.commands)),
		Kind: api.RunSnapshot, NodeId: row.NodeId, NodeName: row.NodeName, VolumeKey: row.Key(),
		Generation: row.Generation, Step: api.BackupRunning,
		Spec:     &api.BackupSpec{MaxPause: cmp.Or(declared.GetMaxPause(), durationpb.New(defaultMaxPause))},
		Deadline: timestamppb.New(l.now.Add(cmp.Or(declared.GetTimeout().AsDuration(), defaultTimeout))),
	}
	if n.stops {
		run.Step = api.BackupCopy
	}
	snap := &api.Volume{
		Id: row.Id, Kind: row.Kind, Runtime: row.Runtime, NodeId: row.NodeId, NodeName: row.NodeName, Slots: row.Slots,
		PerNode: row.PerNode, OnRemove: row.OnRemove, CreatedAt: created,
		Trash: &api.VolumeTrash{
			At: created, ReasonPhrase: phrase.TrashSnapshot(r.Release),
			Snapshot: &api.ReleaseSnapshot{Release: r.Release, Rollout: r.Id, Run: run.Id, OfKey: row.Key()},
		},
	}
	snap.Number, snap.Generation = l.view.NextCopy(row.Id)
	run.IntoKey = snap.Key()
	l.commit(run, row, snap) // with the row, as an operation that starts now would take the same generation
}

// advance takes an incomplete snapshot to its next step, or discards it.
func (l *loop) advance(snap *api.Volume) {
	v, s := l.view, snap.Trash.Snapshot
	run, row, r := v.BackupRun(snap.Id, s.Run), v.Volume(s.OfKey), v.Rollout(s.Rollout)
	switch {
	case run == nil, !run.Open() && run.Outcome != api.OutcomeSucceeded, !isNeeded(v, snap, run),
		row.Generation != run.Generation,
		run.Step == api.BackupLastPass && s.ServedAt != nil: // a task has started during the pass
		snap = proto.CloneOf(snap)
		snap.Trash.Purge = true
		l.commit(l.ended(run, api.OutcomeCancelled, phrase.SnapshotNeedless), snap)
	case !run.Open():
		l.commit(nil, completed(snap, run.Work, l.now))
	case run.Work.GetError() != "":
	case run.Step == api.BackupCopy && run.Worked():
		run = proto.CloneOf(run)
		run.Step, run.Deadline = api.BackupStop, later(run.Deadline, r.Deadline) // other replicas may come first
		l.commit(run)
	case run.Step == api.BackupStop && isReplaced(v, r, row) && v.Writer(row) == nil:
		run = proto.CloneOf(run)
		run.Step = api.BackupLastPass
		run.Deadline = timestamppb.New(l.now.Add(run.Spec.MaxPause.AsDuration() + reportTimeout))
		l.commit(run)
	}
}

// isNeeded reports whether a rollout waits for an incomplete snapshot. Only its own one stops tasks for it.
func isNeeded(v state.View, snap *api.Volume, run *api.BackupRun) bool {
	return slices.ContainsFunc(v.ServicesOf(snap.Stack()), func(svc *api.Service) bool {
		n := needOf(v, v.Rollout(svc.RolloutId))
		fits := run.Step == api.BackupRunning || n.stops && svc.RolloutId == snap.Trash.Snapshot.Rollout
		return fits && slices.ContainsFunc(n.rows, func(row *api.Volume) bool { return of(v, n.rollout, row) == snap })
	})
}

// isReplaced reports whether all slots of a rollout's service on a row have its version, so that no old task restarts.
func isReplaced(v state.View, r *api.Rollout, row *api.Volume) bool {
	return !slices.ContainsFunc(row.Slots, func(id string) bool {
		slot := v.Slot(id)
		return state.Declared(slot) && slot.ServiceId == r.ServiceId && slot.Version != r.ToVersion
	})
}

// completed returns a snapshot as it is after the last work of its run.
func completed(snap *api.Volume, work *api.BackupWork, now time.Time) *api.Volume {
	snap = proto.CloneOf(snap)
	snap.Exists, snap.Missing, snap.Mark = true, false, work.GetMark()
	snap.Empty = work.GetFiles() == 0 && work.GetSize() == 0
	s := snap.Trash.Snapshot
	if s.TakenAt = cmp.Or(work.GetTakenAt(), timestamppb.New(now)); s.ServedAt != nil {
		s.ServedAt = later(s.ServedAt, s.TakenAt)
	}
	return snap
}

// ended returns a run with an outcome, or nil unless it is in progress.
func (l *loop) ended(run *api.BackupRun, outcome string, why *api.Phrase) *api.BackupRun {
	if !run.Open() {
		return nil
	}
	run = proto.CloneOf(run)
	run.Outcome, run.ReasonPhrase, run.EndedAt = outcome, why, timestamppb.New(l.now)
	return run
}

func later(a, b *timestamppb.Timestamp) *timestamppb.Timestamp {
	if b.AsTime().After(a.AsTime()) {
		return b
	}
	return a
}
