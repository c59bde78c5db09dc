package backup

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

// The entry point of `orch volume restore` and `orch volume recover`. A request for one volume takes four steps:
//
//  1. choose (choose.go) finds the row that gets the data, and the best backup for that volume alone.
//  2. partsAround (match.go) compares that with the rest of the stack. In a recovery, it may choose an older backup.
//  3. Package operation starts the operation, unless the same one is in progress already.
//  4. describe builds the plan that the operator sees.
//
// Nothing is stored here. The caller shows the result as a plan, or proposes its Changes. Once the operator has
// confirmed a plan, the request comes again with that plan's backups in Expected.

// Restoration is the answer to a request for a restore or a recovery.
type Restoration struct {
	*operation.Started // its Change is nil if the requested operation is in progress already

	Volumes  []*api.RestoredVolume // in the order of the rows
	Warnings []string
	// WarningDetails has the same warnings for clients that have no flag --backup.
	WarningDetails []*api.RestoreWarning
}

// Changes returns what starts the operation and its runs, or nil.
func (r *Restoration) Changes() *api.ChangeBackups {
	if r.Change == nil {
		return nil
	}
	return &api.ChangeBackups{Volumes: r.Change, PutRuns: r.Runs}
}

// Restore decides a request for a restore or a recovery. id is the id for a new operation, and by is the operator's
// name. Errors are of the type *state.Refusal.
func Restore(v state.View, r *api.RestoreVolumeRequest, id, by string, now time.Time) (*Restoration, error) {
	return RestoreUnlisted(v, r, nil, id, by, now)
}

// RestoreUnlisted is like Restore, but can also restore a backup of which the cluster has no record. If IsUnlisted
// holds for the request, the caller looks the backup up with target.Unlisted, and passes it as unlisted. Otherwise
// unlisted is nil.
func RestoreUnlisted(
	v state.View, r *api.RestoreVolumeRequest, unlisted *api.Backup, id, by string, now time.Time,
) (*Restoration, error) {
	if api.IsStackName(r.Volume) {
		return restoreStack(v, r, id, by, now)
	}
	c, err := choose(v, r, unlisted)
	if err != nil {
		return nil, err
	}
	// A volume that gets its own data back should match the rest of its stack. So matching has the last word, and the
	// backup from choose only stays if matching finds no other. A new row, or another volume (--as), isn't matched.
	var matched parts
	if c.row != nil && r.As == "" {
		matched = partsAround(v, r, c)
		c.backup = matched.backupOf(c.row, c.backup)
	}
	started := inProgress(v, r, c)
	if started == nil {
		started, err = startRestore(v, r, c, matched, id, by, now)
		if err != nil {
			return nil, err
		}
	}
	warnings := append(matched.warnings(started.Rows, r), otherVolumeWarnings(v, started)...)
	return describe(v, r, started, warnings, now)
}

// startRestore returns a new operation for a request. The recovery of a volume that has no row is a plain restore.
func startRestore(
	v state.View, r *api.RestoreVolumeRequest, c choice, matched parts, id, by string, now time.Time,
) (*operation.Started, error) {
	if !r.Recover || c.row == nil {
		return operation.Restore(v, operation.RestoreRequest{
			ID: id, By: by, Volume: cmp.Or(r.As, r.Volume), Row: c.row, Node: c.node.GetId(), Backup: c.backup,
		}, now)
	}
	// A recovery also brings back the other volumes that the same tasks need.
	backupOf := func(row *api.Volume) *api.Backup {
		if row.Id == r.Volume {
			return c.backup
		}
		// Unless matching has chosen a backup, the row gets one as in choose: the newest that --at and a confirmed plan
		// allow, if possible neither refuted nor of data that an operator has discarded.
		newest := newestAllowed(withoutDiscarded(v, backupsOfRow(v, row), row, r), r)
		return matched.backupOf(row, newest)
	}
	request := operation.RecoverRequest{ID: id, By: by, Row: c.row, Node: c.node.GetId(), BackupOf: backupOf}
	return operation.Recover(v, request, now)
}

// describe returns the answer to a request for an operation, with warnings about each backup and the given ones.
func describe(
	v state.View, r *api.RestoreVolumeRequest, started *operation.Started, warnings []string, now time.Time,
) (*Restoration, error) {
	out := &Restoration{Started: started}
	for i, row := range started.Rows {
		run := started.Runs[i] // each row has one
		if !isExpected(run.Backup, r) {
			return nil, planChanged(r.Volume)
		}
		out.addVolume(v, row, run, now)
		out.warnAboutBackup(v, row, run.Backup)
		out.warnIfRefutedIsSkipped(v, r, run.Backup)
	}
	// The confirmed plan must not have had more or fewer volumes either.
	if len(r.Expected) > 0 && len(r.Expected) != len(out.Volumes) {
		return nil, planChanged(r.Volume)
	}
	for _, text := range warnings {
		out.warn(text)
	}
	return out, nil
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

// inProgress returns the operation that already does what a request asks for, or nil. So a command that is repeated
// follows that operation, instead of being refused.
func inProgress(v state.View, r *api.RestoreVolumeRequest, c choice) *operation.Started {
	op := c.row.GetOperation()
	if !c.row.Busy() || !volumeop.Of(op).Restores {
		return nil
	}
	isRecovery := op.Kind == api.OperationRecover
	createsRow := !isRecovery && !c.row.Exists // then both commands start the same restore; see startRestore
	isSameCommand := isRecovery == r.Recover || createsRow
	if !isSameCommand || op.RunSubject != r.Volume {
		return nil
	}
	if c.node != nil && c.node.Id != op.Target {
		return nil
	}
	// A request that names no backup follows the operation, whichever backup that restores.
	namesBackup := r.Backup != "" || r.At != nil
	if namesBackup && !op.TakenAt.AsTime().Equal(takenAt(c.backup)) {
		return nil
	}
	return resumed(v, op)
}

// resumed returns a restore that is in progress, or nil if its runs are gone.
func resumed(v state.View, op *api.VolumeOperation) *operation.Started {
	s := &operation.Started{Rows: operation.Rows(v, op.Id), Operation: op}
	for _, row := range s.Rows {
		run := v.BackupRun(row.Operation.RunSubject, row.Operation.Run)
		if run == nil {
			return nil
		}
		s.Runs = append(s.Runs, run)
	}
	return s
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
