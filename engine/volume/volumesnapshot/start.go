package volumesnapshot

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// The limits of a volume that has no BackupSpec.
const (
	defaultMaxPause = 30 * time.Second
	defaultTimeout  = 12 * time.Hour
)

// startNeeded starts the snapshots that a rollout needs now, and doesn't have yet.
func (l *loop) startNeeded(r *api.Rollout) {
	n := needOf(l.view, r)
	for _, row := range n.rows {
		if snapshotOf(l.view, r, row) != nil {
			continue
		}
		if l.started[row.Id] {
			continue // it would get the same number and generation, so it waits for the next call
		}
		if row.Busy() {
			continue // the operation ends soon, as its stack has changed
		}
		// A failure isn't retried here. The rollout learns of it from Failure.
		if n.failure(l.view, row) == nil && !l.view.Stack(row.Stack()).GetStopped() {
			l.start(n, row)
		}
	}
}

// start creates the snapshot of a row, with the run that fills it.
func (l *loop) start(n need, row *api.Volume) {
	l.started[row.Id] = true
	r := n.rollout
	run := l.newRun(n, row)
	// snapshotOf ignores a snapshot that is older than its rollout, which another leader's clock may have dated.
	created := later(timestamppb.New(l.now), r.CreatedAt)
	snap := &api.Volume{
		Id:        row.Id,
		Kind:      row.Kind,
		Runtime:   row.Runtime,
		NodeId:    row.NodeId,
		NodeName:  row.NodeName,
		Slots:     row.Slots,
		PerNode:   row.PerNode,
		OnRemove:  row.OnRemove,
		CreatedAt: created,
		Trash: &api.VolumeTrash{
			At:           created,
			ReasonPhrase: phrase.TrashSnapshot(r.Release),
			Snapshot:     &api.ReleaseSnapshot{Release: r.Release, Rollout: r.Id, Run: run.Id, OfKey: row.Key()},
		},
	}
	snap.TrashStays = row.TrashStays // what the row has discarded stays discarded after a rollback
	snap.Number, snap.Generation = l.view.NextCopy(row.Id)
	run.IntoKey = snap.Key()
	// The unchanged row is stored too, so that an operation that starts now can't take the same generation.
	l.storeRun(run, row, snap)
}

// newRun returns a run that copies a row, with the limits that the volume has for its backups.
func (l *loop) newRun(n need, row *api.Volume) *api.BackupRun {
	stack := l.view.Release(row.Stack(), n.rollout.Release).GetSpec()
	limits := spec.DeclaredVolume(stack, row.Name()).GetBackup()
	maxPause := cmp.Or(limits.GetMaxPause(), durationpb.New(defaultMaxPause))
	timeout := cmp.Or(limits.GetTimeout().AsDuration(), defaultTimeout)
	step := api.BackupRunning
	if n.stopsFirst {
		step = api.BackupCopy
	}
	return &api.BackupRun{
		Subject:    row.Id,
		Id:         fmt.Sprintf("snapshot-%x-%x-%d", l.now.Unix(), l.view.Index(), len(l.commands)),
		Kind:       api.RunSnapshot,
		NodeId:     row.NodeId,
		NodeName:   row.NodeName,
		VolumeKey:  row.Key(),
		Generation: row.Generation,
		Step:       step,
		Spec:       &api.BackupSpec{MaxPause: maxPause},
		Deadline:   timestamppb.New(l.now.Add(timeout)),
	}
}
