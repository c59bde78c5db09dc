package backup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

// Restoration is the answer to a request for a restore or a recovery.
type Restoration struct {
	*operation.Started // without a change if that very operation is in progress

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

// Restore decides a request for a restore or a recovery. A new operation gets the id. Errors are refusals.
func Restore(v state.View, r *api.RestoreVolumeRequest, id, by string, now time.Time) (*Restoration, error) {
	return RestoreUnlisted(v, r, nil, id, by, now)
}

// RestoreUnlisted is like Restore, with what a target has for a request that IsUnlisted, or else with nil.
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
	var all parts
	if c.row != nil && r.As == "" {
		all = partsAround(v, r, c)
		c.backup = all.backupOf(c.row, c.backup)
	}
	started, node := inProgress(v, r, c), c.node.GetId()
	switch {
	case started != nil:
	case r.Recover && c.row != nil:
		started, err = operation.Recover(v, operation.RecoverRequest{
			ID: id, By: by, Row: c.row, Node: node,
			BackupOf: func(row *api.Volume) *api.Backup {
				if row.Id == r.Volume {
					return c.backup
				}
				return all.backupOf(row, newestUntil(withoutDiscarded(backupsOfRow(v, row), row, r), r))
			},
		}, now)
	default:
		started, err = operation.Restore(v, operation.RestoreRequest{
			ID: id, By: by, Volume: cmp.Or(r.As, r.Volume), Row: c.row, Node: node, Backup: c.backup,
		}, now)
	}
	if err != nil {
		return nil, err
	}
	return describe(v, r, started, append(all.warnings(started.Rows, r), leftAsTheyAre(v, started)...), now)
}

// describe returns the answer to a request for an operation, with more warnings than those about single backups.
func describe(
	v state.View, r *api.RestoreVolumeRequest, started *operation.Started, warnings []string, now time.Time,
) (*Restoration, error) {
	out := &Restoration{Started: started}
	for i, row := range started.Rows {
		b := started.Runs[i].Backup
		if len(r.Expected) > 0 && !slices.Contains(r.Expected, b.Id) {
			return nil, planChanged(r.Volume)
		}
		restored := &api.RestoredVolume{
			Id: row.Id, Backup: b, WrittenUntil: writtenUntil(v, row, now), Node: started.Runs[i].NodeName,
		}
		if l, err := v.LoaderOf(started.Runs[i]); err == nil && isDump(b) {
			restored.Loader, restored.LoaderImage = l.Service.Id, spec.ShortImage(l.Service.Spec.Task.Image)
			if l.Volume != row.Id {
				out.warn(fmt.Sprintf("no service of %s is known to load this dump, so the "+
					"data gets the format and the passwords of %s; to use another service, first deploy it with this "+
					"volume and a dump as its backup, using `orch deploy --no-start`", row.Id, l.Service.Id))
			}
		}
		out.Volumes = append(out.Volumes, restored)
		out.warnAboutBackup(v, row, b)
		out.warnIfRefutedIsSkipped(v, r, b)
	}
	if len(r.Expected) > 0 && len(r.Expected) != len(out.Volumes) {
		return nil, planChanged(r.Volume)
	}
	for _, text := range warnings {
		out.warn(text)
	}
	return out, nil
}

// inProgress returns the operation that does what a request asks for already, or nil. So the same command follows it.
func inProgress(v state.View, r *api.RestoreVolumeRequest, c choice) *operation.Started {
	op := c.row.GetOperation()
	if !c.row.Busy() || !volumeop.Of(op).Restores || (op.Kind == api.OperationRecover) != r.Recover ||
		cmp.Or(c.node.GetId(), op.Target) != op.Target || op.RunSubject != r.Volume ||
		(r.Backup != "" || r.At != nil) && !op.TakenAt.AsTime().Equal(c.backup.TakenAt.AsTime()) {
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

// writtenUntil returns until when a row is known to have been written to, or nil if it has no data.
func writtenUntil(v state.View, row *api.Volume, now time.Time) *timestamppb.Timestamp {
	if !row.Exists {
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

// leftAsTheyAre warns about the other volumes of an operation's tasks, whose data may not match the backup.
func leftAsTheyAre(v state.View, s *operation.Started) (all []string) {
	op := s.Operation
	for _, row := range v.VolumesOf(s.Rows[0].Stack()) {
		takesPart := func(slot string) bool { return slices.Contains(op.Slots, slot) }
		if !slices.ContainsFunc(v.VolumeUsers(row), takesPart) || row.Kind != api.VolumeManaged ||
			slices.Contains(op.Rows, row.Key()) {
			continue
		}
		if row.Missing {
			all = append(all, fmt.Sprintf("the same tasks also need %s, which is missing: they wait until it is back",
				row.Id))
		} else {
			all = append(all, fmt.Sprintf("the same tasks also use %s, which keeps its present data", row.Id))
		}
	}
	return all
}
