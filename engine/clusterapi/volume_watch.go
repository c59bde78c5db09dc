package clusterapi

import (
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

// progressEvery is how often a watcher gets the progress of a copy.
const progressEvery = 500 * time.Millisecond

// WatchVolumeOperation streams an operation with its progress, until it has ended.
func (s *Server) WatchVolumeOperation(
	ctx context.Context, r *connect.Request[api.WatchVolumeOperationRequest],
	out *connect.ServerStream[api.VolumeOperationStatus],
) error {
	w := s.Watch()
	defer w.Stop()
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	var last *api.VolumeOperationStatus
	var progress []*api.VolumeWork // of copying data to the target node
	var restored []*api.BackupWork // the progress of reading backups, in a restore
	for {
		v := s.Store.View()
		rows := operation.Rows(v, r.Msg.Operation)
		if len(rows) == 0 {
			return connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no operation %q, or a newer one has "+
				"replaced it; `orch volume ls` shows the volumes", r.Msg.Operation))
		}
		op := rows[0].Operation // its rows take each step together
		hasEnded := op.Outcome != ""
		status := &api.VolumeOperationStatus{Volumes: rows}
		status.Source, status.Target = sourceAndTarget(v, rows)
		if !hasEnded {
			// The progress is from the last tick, and the operation may have gone on to another step since.
			progress = filter(progress, func(p *api.VolumeWork) bool { return p.Operation == op.Id && p.Seq == op.Seq })
			status.Progress = progress
			if op.Step == api.VolumeRestoring {
				status.BackupProgress = restored
			}
		}
		if !proto.Equal(status, last) {
			if err := out.Send(status); err != nil {
				return err
			}
		}
		last = status
		if hasEnded {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.Wake():
			w.Take()
		case <-tick.C:
			progress = s.copyProgress(ctx, op)
			restored = s.restoreProgress(ctx, rows)
		}
	}
}

// copyProgress returns what the target of an operation is copying, or nil if it doesn't answer in time.
func (s *Server) copyProgress(ctx context.Context, op *api.VolumeOperation) []*api.VolumeWork {
	if !volumeop.Steps[op.Step].HasWork {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*progressEvery)
	defer cancel()
	ask := &api.Ask{What: &api.Ask_Volumes{Volumes: &api.VolumeQuery{Progress: true}}}
	answer, _ := s.Nodes.Ask(ctx, op.Target, ask)
	return answer.GetVolumeWork()
}

// restoreProgress returns the progress of the backup runs that fill the volumes of a restore. It leaves out the nodes
// that don't answer in time. All rows belong to one operation.
func (s *Server) restoreProgress(ctx context.Context, rows []*api.Volume) (all []*api.BackupWork) {
	for _, row := range rows {
		if op := row.Operation; op.Step == api.VolumeRestoring {
			if work := s.progressOfRestore(ctx, s.Store.View().BackupRun(op.RunSubject, op.Run)); work != nil {
				all = append(all, work)
			}
		}
	}
	return all
}

// progressOfRestore is progressOfRun for the run of a restore, which may be nil. While that waits for its capture, it
// has the capture's progress.
func (s *Server) progressOfRestore(ctx context.Context, run *api.BackupRun) *api.BackupWork {
	if run.GetStep() != api.BackupCapture {
		return s.progressOfRun(ctx, run)
	}
	work := &api.BackupWork{Subject: run.Subject, Run: run.Id, Step: run.Step}
	capture := s.Store.View().BackupRun(run.Subject, state.CaptureID(run))
	if capture == nil {
		work.Doing = "waiting to back up " + run.Subject
		return work
	}
	work.Doing = "backing up " + run.Subject
	if progress := s.progressOfRun(ctx, capture); progress != nil {
		work.Doing += ": " + progress.Doing
		work.Done, work.Size = progress.Done, progress.Size
		work.Retrying = progress.Retrying
	}
	return work
}
