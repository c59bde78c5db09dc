package clusterapi

import (
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// stateBackupTimeout is how long watchers wait after a volume's backup for a backup of the cluster's state.
const stateBackupTimeout = 10 * time.Minute

// WatchBackupRun streams a run with its progress, until it has ended. All that it needs is in the state, so a client
// can continue with another leader. After a volume's backup, it goes on until a backup of the cluster's state knows of
// it, and sets Recording meanwhile.
func (s *Server) WatchBackupRun(
	ctx context.Context, r *connect.Request[api.WatchBackupRunRequest], out *connect.ServerStream[api.BackupRunStatus],
) error {
	w := s.Watch()
	defer w.Stop()
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	var last *api.BackupRunStatus
	var progress *api.BackupWork
	for {
		v := s.Store.View()
		run := v.BackupRun(r.Msg.Subject, r.Msg.Run)
		if run == nil && last.GetRecording() { // newer runs have replaced it while the state was being backed up
			run = last.Run
		}
		if run == nil {
			return connect.NewError(connect.CodeNotFound, fmt.Errorf("%q has no run %q, or newer ones have replaced "+
				"it; `orch backup ls %[1]s` shows its backups", r.Msg.Subject, r.Msg.Run))
		}
		status := runStatus(v, run, progress, time.Now())
		if !proto.Equal(status, last) {
			if err := out.Send(status); err != nil {
				return err
			}
		}
		last = status
		if !run.Open() && !status.Recording {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.Wake():
			w.Take()
		case <-tick.C:
			progress = s.progressOfRun(ctx, run)
		}
	}
}

// runStatus returns a run as its watchers get it. progress may be nil or out of date.
func runStatus(v state.View, run *api.BackupRun, progress *api.BackupWork, now time.Time) *api.BackupRunStatus {
	status := &api.BackupRunStatus{Run: run}
	switch {
	case backup.IsQueued(run):
		if why := backup.Awaited(v, run, now); why != nil {
			status.Progress = &api.BackupWork{Subject: run.Subject, Run: run.Id, Doing: "waiting: " + phrase.Text(why)}
		}
	case run.Open():
		if progress.GetStep() == run.Step { // otherwise it is from an earlier step
			status.Progress = progress
		}
	case run.Kind == api.RunVerify:
		status.Backup = v.Backup(run.Subject, run.Backup.GetId())
	case run.Kind == api.RunBackup && run.Outcome == api.OutcomeSucceeded:
		status.Backup = v.Backup(run.Subject, run.Work.Snapshot) // a backup only succeeds once Work names a snapshot
		if run.Subject != api.ClusterSubject {
			addWaitForState(v, status, now)
		}
	}
	return status
}

// addWaitForState says whether a volume's new backup still waits to be recorded in a backup of the cluster's state.
// Until then, a cluster that is restored from the target wouldn't know it.
func addWaitForState(v state.View, status *api.BackupRunStatus, now time.Time) {
	run := status.Run
	isWaitOver, failure := backup.StateSaveOutcome(v, run)
	if !isWaitOver && now.Sub(run.EndedAt.AsTime()) >= stateBackupTimeout {
		isWaitOver = true
		failure = phrase.RunTimedOut(stateBackupTimeout)
	}
	status.Recording = !isWaitOver
	if failure != nil {
		status.Warning = fmt.Sprintf("a cluster that is restored from %q would not know this backup yet, because "+
			"the backup of the cluster's state failed: %s", run.Target, phrase.Text(failure))
	}
}

// progressOfRun returns how far the node of a run has come, or nil if it doesn't answer in time.
func (s *Server) progressOfRun(ctx context.Context, run *api.BackupRun) *api.BackupWork {
	if run.Open() && run.Subject == api.ClusterSubject && s.StateBackupProgress != nil {
		return s.StateBackupProgress(run) // the leader does that work itself
	}
	if !run.Open() || run.NodeId == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*progressEvery)
	defer cancel()
	answer, _ := s.Nodes.Ask(ctx, run.NodeId, &api.Ask{What: &api.Ask_Backups{Backups: &api.BackupQuery{}}})
	for _, work := range answer.GetBackupWork() {
		if work.Run == run.Id {
			return work
		}
	}
	return nil
}
