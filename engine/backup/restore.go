package backup

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

// The entry point of `orch volume restore` and `orch volume recover`.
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
// name. Errors are or wrap a *state.Refusal.
func Restore(v state.View, r *api.RestoreVolumeRequest, id, by string, now time.Time) (*Restoration, error) {
	return RestoreWith(v, r, Findings{}, id, by, now)
}

// RestoreWith is like Restore, but also uses what the caller has found outside the cluster's state.
func RestoreWith(
	v state.View, r *api.RestoreVolumeRequest, found Findings, id, by string, now time.Time,
) (*Restoration, error) {
	if api.IsStackName(r.Volume) {
		return restoreStack(v, r, found, id, by, now)
	}
	c, err := choose(v, r, found.Unlisted)
	if err != nil {
		return nil, err
	}
	// A volume that gets its own data back should match the rest of its stack, even if that takes an older backup.
	var matched parts
	if c.row != nil && r.As == "" {
		matched = partsAround(v, r, c, found, now)
	}
	content := cmp.Or(matched.of(c.row).content(), operation.Content{Backup: c.backup})
	started := sameOperationInProgress(v, r, c, content)
	if started != nil {
		matched.follow(started)
	} else {
		started, err = startRestore(v, r, c, content, matched, id, by, now)
		if err != nil {
			return nil, err
		}
	}
	warnings := slices.Concat(
		shortenedHistoryWarnings(v, forVolume(v, r, r.Volume), c),
		matched.warnings(v, started.Rows, r, now),
		otherVolumeWarnings(v, started),
	)
	return describePlan(v, r, started, warnings, now)
}

// startRestore returns a new operation for a request. The recovery of a volume that has no row is a plain restore.
func startRestore(
	v state.View, r *api.RestoreVolumeRequest, c choice, content operation.Content, matched parts,
	id, by string, now time.Time,
) (*operation.Started, error) {
	if !r.Recover || c.row == nil {
		return operation.Restore(v, operation.RestoreRequest{
			ID: id, By: by, Volume: cmp.Or(r.As, r.Volume), Row: c.row, Node: c.node.GetId(),
			Content: content,
		}, now)
	}
	// A recovery also brings back the other volumes that the same tasks need.
	var refusal error
	contentOf := func(row *api.Volume) operation.Content {
		refusal = cmp.Or(refusal, matched.refusalFor(row))
		if row.Id == r.Volume {
			return content
		}
		unmatched := source{row, backupsOfRow(v, row)}.bestBackup(v, r)
		return cmp.Or(matched.of(row).content(), operation.Content{Backup: unmatched})
	}
	request := operation.RecoverRequest{ID: id, By: by, Row: c.row, Node: c.node.GetId(), ContentOf: contentOf}
	started, err := operation.Recover(v, request, now)
	return started, cmp.Or(refusal, err)
}

// sameOperationInProgress returns the operation that already does what a request asks for, or nil. So a command that is
// repeated follows that operation, instead of being refused.
func sameOperationInProgress(
	v state.View, r *api.RestoreVolumeRequest, c choice, content operation.Content,
) *operation.Started {
	op := c.row.GetOperation()
	if !c.row.Busy() || !volumeop.Of(op).Restores {
		return nil
	}
	isRecovery := op.Kind == api.OperationRecover
	createsRow := !isRecovery && !c.row.Exists // then both commands start the same restore; see startRestore
	isSameCommand := isRecovery == r.Recover || createsRow
	if !isSameCommand || state.RestoredFrom(c.row) != r.Volume {
		return nil
	}
	if c.node != nil && c.node.Id != op.Target {
		return nil
	}
	if !restoresSameData(op, content, r) {
		return nil
	}
	return resumed(v, op)
}

// restoresSameData reports whether a row's operation serves a request, which would fill the row with some content.
func restoresSameData(op *api.VolumeOperation, content operation.Content, r *api.RestoreVolumeRequest) bool {
	if r.Backup == "" && r.At == nil {
		return true // a request that names no backup follows the operation, whatever that restores
	}
	if op.Replay != nil {
		return r.At != nil && isSameReplay(op.Replay, content.Replay, r)
	}
	return content.Replay == nil && op.TakenAt.AsTime().Equal(takenAt(content.Backup))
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
