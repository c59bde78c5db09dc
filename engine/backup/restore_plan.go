package backup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/operation"
	"orch/internal/span"
)

// describePlan returns the answer to a request for an operation, with warnings about each backup and the given ones.
func describePlan(
	v state.View, r *api.RestoreVolumeRequest, started *operation.Started, warnings []string, now time.Time,
) (*Restoration, error) {
	out := &Restoration{Started: started}
	for i, row := range started.Rows {
		run := started.Runs[i] // each row has one
		out.warnIfRepeated(v.Volume(row.Key()), run)
		if run.Replay != nil {
			if !keepsConfirmedPromise(run.Replay, row.Id, r) {
				return nil, planChanged(r.Volume)
			}
			out.addReplay(v, row, run, now)
			continue
		}
		if !fitsConfirmedPlan(run.Backup, r) {
			return nil, planChanged(r.Volume)
		}
		out.addVolume(v, row, run, now)
		out.warnAboutBackup(v, row, run.Backup)
		out.warnIfRefutedIsSkipped(v, r, run.Backup)
		out.warnIfReplacedIsSkipped(v, r, v.Volume(row.Key()), run.Backup)
	}
	// The confirmed plan must not have had more or fewer volumes either.
	if hasConfirmedPlan(r) && len(r.Expected) != len(out.Volumes) {
		return nil, planChanged(r.Volume)
	}
	for _, text := range slices.Concat(warnings, started.SharedNodeWarnings(v)) {
		out.warn(text)
	}
	if text := started.RestoreShortfalls(v).Warning(); text != "" {
		out.warn(text)
	}
	return out, nil
}

// addReplay describes a run that fills a row from its history.
func (r *Restoration) addReplay(v state.View, row *api.Volume, run *api.BackupRun, now time.Time) {
	restored := &api.RestoredVolume{
		Id: row.Id, Node: run.NodeName, Replay: run.Replay,
		Backup: standInForReplay(row.Id, operation.Content{Backup: run.Backup, Replay: run.Replay}),
	}
	if row.Exists {
		// A node that was only cut off has written on after it was marked as down.
		restored.WrittenUntil = timestamppb.New(span.Later(lastWriteAt(v, row, now), run.Replay.Promised.AsTime()))
	}
	r.Volumes = append(r.Volumes, restored)
}

// addVolume describes what a run restores into a row and, for a dump, which service loads it.
func (r *Restoration) addVolume(v state.View, row *api.Volume, run *api.BackupRun, now time.Time) {
	restored := &api.RestoredVolume{
		Id: row.Id, Backup: run.Backup, WrittenUntil: writtenUntil(v, row, now), Node: run.NodeName,
	}
	r.Volumes = append(r.Volumes, restored)
	if !isDump(run.Backup) {
		return
	}
	loader, err := v.LoaderOf(run)
	if err != nil {
		// Package operation refuses to start a restore without a loader (checkLoader). This function only describes
		// one that was accepted, so it leaves the loader out instead of failing.
		return
	}
	restored.Loader = loader.Service.Id
	restored.LoaderImage = spec.ShortImage(loader.Service.Spec.Task.Image)
	// With --as, no service of the new volume may be able to load the dump. The original volume's service then does.
	if loader.Volume != row.Id {
		r.warn(fmt.Sprintf("no service of %s is known to load this dump, so the "+
			"data gets the format and the passwords of %s; to use another service, first deploy it with this "+
			"volume and a dump as its backup, using `orch deploy --no-start`", row.Id, loader.Service.Id))
	}
}

// writtenUntil returns the end of the period whose writes a restore drops, or nil if the row never had data. The plan
// shows that period, which begins at the backup. It ends when the row's node went down or was removed. In all other
// cases, as for data that has gone missing at an unknown time, the plan assumes the worst: writes until now.
func writtenUntil(v state.View, row *api.Volume, now time.Time) *timestamppb.Timestamp {
	if !row.Exists { // it stays set when data goes missing
		return nil
	}
	if n := v.Node(row.NodeId); n.GetStatus() == api.NodeDown {
		return n.StatusSince
	}
	for _, gone := range v.Cluster().GetRemoved() {
		// A state that was itself restored from a backup doesn't know how long its nodes ran after that.
		if gone.Id == row.NodeId && !row.Restored {
			return cmp.Or(gone.DownSince, gone.At)
		}
	}
	return timestamppb.New(now)
}

// lastWriteAt is writtenUntil for a row's service, which goes on until its last replica is lost. row may be nil.
func lastWriteAt(v state.View, row *api.Volume, now time.Time) time.Time {
	if !row.GetExists() {
		return now
	}
	last := writtenUntil(v, row, now).AsTime()
	if !v.IsReplicaVolume(row) {
		return last
	}
	stack := v.ReleaseInForce(row.Stack()).GetSpec()
	declared := first(stack.GetVolumes(), func(vol *api.VolumeSpec) bool {
		return vol.Replica && spec.MayName(vol.Name, row.Name())
	})
	for _, other := range v.VolumesOf(row.Stack()) {
		isPeer := !other.InTrash() && spec.MayName(declared.GetName(), other.Name())
		if isPeer && operation.IsLost(v, other) {
			last = span.Later(last, writtenUntil(v, other, now).AsTime())
		}
	}
	return last
}
