package operation

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// StopForBackup returns the change that starts the operation of a new run with consistency "stop". It sets the run's
// operation and step, and the caller stores both in one entry. Errors are refusals; after one of the kind InUse, a
// later attempt may succeed.
func StopForBackup(v state.View, run *api.BackupRun, now time.Time) (*api.ChangeVolumes, error) {
	row := v.Volume(run.VolumeKey)
	if row == nil || row.InTrash() || !hasData(v, row) {
		return nil, refuse(state.NotFound, "volume %q has no data to back up", run.Subject)
	}
	// Tasks that only read the volume keep running.
	g := groupOfRow(v, row).withUsers(func(u *user) bool { return u.isDeclared() && writes(v, u.task, row) })
	if err := firstError(checkAgent(v.Node(row.NodeId)), checkIdle(v, g), checkNoHaltedRollout(v, g)); err != nil {
		return nil, cannot("back up", row.Id, err)
	}
	run.Operation = run.Id
	run.Step = api.BackupCopy
	s := begin(v, g, &api.VolumeOperation{
		Id: run.Operation, Kind: api.OperationBackup, By: run.By, Source: row.NodeId, Target: row.NodeId,
		MaxStop: run.Spec.GetMaxPause(), RunSubject: run.Subject, Run: run.Id,
		Deadline: cmp.Or(run.Deadline, timestamppb.New(now.Add(receiveTimeout))),
	}, now)
	// begin has chosen a new generation, but a backup keeps the data. s.Operation points into the row in s.Change.
	s.Operation.Generation = row.Generation
	return s.Change, nil
}

// Pause returns for how long the tasks didn't serve because of a run. That isn't known until they are ready again, or
// have failed, which may be after the end of the upload. It is 0 once the row has another operation.
func Pause(v state.View, run *api.BackupRun) (d time.Duration, known bool) {
	op := operationOf(v, run)
	isPending := op != nil && op.Outcome == "" && op.Stopped == nil
	return op.GetStopped().AsDuration(), !isPending
}

// writes reports whether a task may write to a row's volume.
func writes(v state.View, t *api.Task, row *api.Volume) bool {
	return slices.ContainsFunc(v.TaskData(t), func(d spec.Data) bool { return d.Name == row.Name() && d.Writes })
}

// runSteps has the steps that the run of a backup enters in the same entry as its operation, by the operation's step.
var runSteps = map[string]string{
	api.VolumeStop: api.BackupStop, api.VolumeLastPass: api.BackupLastPass, api.VolumeStart: api.BackupUpload,
}
