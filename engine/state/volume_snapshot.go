package state

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// What Apply records about the snapshots of rollouts (package engine/volume/volumesnapshot). Tasks are forgotten, and a
// loop may miss their states, so the evidence against a restore is noted in the entry that brings it.
//
// A snapshot counts as served once a task may have written something for clients that the snapshot lacks. An automatic
// rollback then no longer restores it, because those writes would be lost.
//
// For example, a rollout stops db, takes a snapshot, and starts the new version, which migrates the data. If that task
// crashes before it was ever ready, it was only on trial, and the snapshot is restored. Once it has been ready, the
// snapshot is served.
//
// A snapshot is a row in the trash, which a BackupRun fills. Apply calls noteFinalStep when it stores a run, and
// noteSnapshotWriter when it stores a task.

// VolumeSnapshotOf returns what a row is a snapshot of, or nil if it isn't one.
func VolumeSnapshotOf(row *api.Volume) *api.ReleaseSnapshot { return row.GetTrash().GetSnapshot() }

// IsIncomplete reports whether a row is a snapshot that must not be used, as it isn't filled.
func IsIncomplete(row *api.Volume) bool {
	s := VolumeSnapshotOf(row)
	return s != nil && s.TakenAt == nil
}

// VolumeSnapshots returns the snapshots of all stacks, without those that are being purged.
func (v View) VolumeSnapshots() []*api.Volume { return find[*api.Volume](v, snapshotVolumes, marked) }

// VolumeSnapshotsOf is like VolumeSnapshots for one stack.
func (v View) VolumeSnapshotsOf(stack string) []*api.Volume {
	return find[*api.Volume](v, snapshotVolumes, ofStack+stack)
}

// The keys of snapshotVolumes, besides marked, which lists all of them. A stack's name or a node's id follows.
const ofStack, unservedOn = "stack:", "unserved-on:"

func keysOfVolumeSnapshot(row *api.Volume) []string {
	switch s := VolumeSnapshotOf(row); {
	case s == nil || row.Trash.Purge:
		return nil
	case s.ServedAt != nil:
		return []string{marked, ofStack + row.Stack()}
	}
	return []string{marked, ofStack + row.Stack(), unservedOn + row.NodeId}
}

// IsNamed reports whether a row has one of some names that a stack declares. They may have placeholders.
func IsNamed(row *api.Volume, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return spec.MayName(name, row.Name()) })
}

// isInFinalStep reports whether a run is in the step that decides what a snapshot has. That is the last pass if the run
// stops tasks, and otherwise its only step.
func isInFinalStep(run *api.BackupRun) bool {
	return run.GetStep() == api.BackupRunning || run.GetStep() == api.BackupLastPass
}

// noteFinalStep marks the snapshot of a run that enters its final step as served, if a task may be writing.
func (w *writer) noteFinalStep(run *api.BackupRun) {
	if !run.Open() || !isInFinalStep(run) {
		return
	}
	row := w.Volume(run.IntoKey) // nil unless the run fills a snapshot
	if !IsIncomplete(row) || row.Trash.Snapshot.ServedAt != nil {
		return
	}
	if t := w.Writer(row); t != nil {
		w.markServed(row, t)
	}
}

// noteSnapshotWriter records what a change of a task means for the snapshots on its node. old may be nil.
func (w *writer) noteSnapshotWriter(old, t *api.Task) {
	if !MayRun(old) && !MayRun(t) {
		return // it can write neither before nor after the change
	}
	for _, row := range find[*api.Volume](w.View, snapshotVolumes, unservedOn+t.NodeId) {
		if !w.Writes(t, row) {
			continue
		}
		becomesFreeToStart := !MayRun(old)
		switch {
		case IsIncomplete(row):
			// The final step still copies what was written before it, but may miss what is written during it.
			if isInFinalStep(w.BackupRun(row.Id, row.Trash.Snapshot.Run)) {
				w.markServed(row, t)
			}
		case !isOnTrial(t, w.Service(t.ServiceId), w.Version(t.ServiceId, t.Version).GetTask()):
			w.markServed(row, t)
		case becomesFreeToStart:
			// A task of the release may now start to change the data. volumesnapshot.Rewinding only restores snapshots
			// with ChangedBy. The row's new epoch also refuses a restore that was planned without this task.
			w.updateVolume(row, func(row *api.Volume) { row.Trash.Snapshot.ChangedBy = t.Id })
		}
	}
}

func (w *writer) markServed(row *api.Volume, t *api.Task) {
	w.updateVolume(row, func(row *api.Volume) {
		row.Trash.Snapshot.ServedAt, row.Trash.Snapshot.ServedBy = w.now, t.Id
	})
}

// isOnTrial reports whether all that a task has written is part of a release: it is one of its jobs, or a task of a
// new version that is known not to have served.
func isOnTrial(t *api.Task, svc *api.Service, task *api.TaskSpec) bool {
	status := t.Status
	if t.Console != nil {
		return false // an operator is at work
	}
	if status.GetState() == api.TaskState_TASK_STATE_LOST {
		return false // it may still be running
	}
	if t.Run > 0 {
		return isRunOfRelease(svc, t.Run)
	}
	// The agent keeps ReadySince when a task turns unready or ends.
	hasBeenReady := status.GetReadySince() != nil || status.GetReady()
	if t.Version == svc.GetStableVersion() || hasBeenReady {
		// A ready task may have had clients. A task of the stable version isn't part of the release, and counts even
		// before it has started: it is free to run, so it may write before its next report arrives.
		return false
	}
	return !hasStarted(status) || !mayServeBeforeReady(task, status)
}

// mayServeBeforeReady reports whether a task that has started may be at work although it isn't reported as ready.
func mayServeBeforeReady(task *api.TaskSpec, status *api.TaskStatus) bool {
	check := cmp.Or(task.GetHealth(), status.GetImageHealth())
	hasNoCheck := check == nil || check.Type == api.HealthNone
	return hasNoCheck || len(task.GetHostPorts()) > 0 // clients reach a port of the host directly
}

// isRunOfRelease reports whether the run of a job with a number is its newest one, and a release or rollout started it.
func isRunOfRelease(job *api.Service, number uint64) bool {
	newest := job.GetRun()
	if number > newest.GetNumber() {
		// The run begins in this entry, and applyChanges creates tasks before it stores the job's row. Only package
		// reconcile begins a run together with its tasks, and it uses TriggerRelease exactly if the job has no
		// schedule. The run of a rollout or an operator is stored before it gets tasks.
		return job.GetSpec().GetJob().GetSchedule() == ""
	}
	trigger := newest.GetTrigger()
	return number == newest.GetNumber() && (trigger == api.TriggerRollout || trigger == api.TriggerRelease)
}
