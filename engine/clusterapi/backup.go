package clusterapi

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A subject is what gets backed up: a volume, or the cluster's state. A run is one backup, check or restore of a
// subject, and it is open until it has ended. These handlers only change rows; the leader's loop and the nodes do the
// work. Progress isn't in the state, so they ask the run's node for it.

// recordTimeout is how long after the end of a volume's backup its watchers wait for one of the cluster's state.
const recordTimeout = 10 * time.Minute

// ListBackups returns how well volumes and the cluster's state are protected.
func (s *Server) ListBackups(
	ctx context.Context, r *connect.Request[api.ListBackupsRequest],
) (*connect.Response[api.ListBackupsResponse], error) {
	v := s.Store.View()
	if r.Msg.Subject == "" {
		statuses := backup.Statuses(v, time.Now(), r.Msg.Stack)
		if r.Msg.Stack != "" && len(statuses) == 0 && v.Stack(r.Msg.Stack) == nil {
			return nil, notFound(v, "stack", r.Msg.Stack)
		}
		s.addRetries(ctx, statuses)
		return connect.NewResponse(&api.ListBackupsResponse{Statuses: statuses}), nil
	}
	statuses, err := backup.StatusesOf(v, time.Now(), r.Msg.Subject)
	if err != nil {
		return nil, refusedOperation(err)
	}
	s.addRetries(ctx, statuses)
	out := &api.ListBackupsResponse{Statuses: statuses, Backups: backup.Usable(v, r.Msg.Subject)}
	return connect.NewResponse(out), nil
}

// addRetries asks the nodes of open runs whether restic is retrying a request to the target. If so, it puts the reason
// in front of the status's problem.
func (s *Server) addRetries(ctx context.Context, statuses []*api.BackupStatus) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for _, st := range statuses {
		// Runs lists the open runs before those that have ended. Only the first one is asked about.
		if len(st.Runs) > 0 && st.Runs[0].Open() {
			asking.Go(func() {
				if w := s.progressOfRun(ctx, st.Runs[0]); w.GetRetrying() {
					st.Problem = strings.TrimSuffix(w.Doing+"; "+st.Problem, "; ")
				}
			})
		}
	}
}

// RunBackup queues backups or checks, which the leader's loop starts.
func (s *Server) RunBackup(
	ctx context.Context, r *connect.Request[api.RunBackupRequest],
) (*connect.Response[api.RunBackupResponse], error) {
	out := &api.RunBackupResponse{}
	err := s.changeBackups(ctx, r.Msg.Subject, func(v state.View) (c *api.ChangeBackups, err error) {
		out.Runs, c, err = backup.Request(v, r.Msg, ca.From(ctx).ID, time.Now())
		return c, err
	})
	return respond(out, err)
}

// CancelBackup ends the backups and checks of a subject that are in progress.
func (s *Server) CancelBackup(
	ctx context.Context, r *connect.Request[api.CancelBackupRequest],
) (*connect.Response[api.CancelBackupResponse], error) {
	out := &api.CancelBackupResponse{}
	err := s.changeBackups(ctx, r.Msg.Subject, func(v state.View) (*api.ChangeBackups, error) {
		c, err := backup.Cancel(v, r.Msg.Subject, ca.From(ctx).ID, time.Now())
		out.Runs = c.GetPutRuns()
		return c, err
	})
	return respond(out, err)
}

// DeleteBackups gives up backups. A forget run removes them from their target later.
func (s *Server) DeleteBackups(
	ctx context.Context, r *connect.Request[api.DeleteBackupsRequest],
) (*connect.Response[api.DeleteBackupsResponse], error) {
	out := &api.DeleteBackupsResponse{}
	err := s.changeBackups(ctx, r.Msg.Subject, func(v state.View) (*api.ChangeBackups, error) {
		c, err := backup.Delete(v, r.Msg.Subject, r.Msg.Ids, time.Now())
		out.Backups = c.GetPut() // the rows are only marked here, not deleted
		if err != nil || r.Msg.DryRun {
			return nil, err
		}
		var ids []string
		for _, b := range c.Put {
			ids = append(ids, b.ShortID())
		}
		audit.Describe(ctx, &api.AuditEntry{Detail: strings.Join(ids, " ")})
		return c, nil
	})
	return respond(out, err)
}

// changeBackups proposes what decide returns for a subject, unless that is nil. It decides again after losing a race.
func (s *Server) changeBackups(
	ctx context.Context, subject string, decide func(state.View) (*api.ChangeBackups, error),
) error {
	if err := s.mayChange(ctx, api.StackOfSubject(subject)); err != nil {
		return err
	}
	for races := 0; ; races++ {
		change, err := decide(s.Store.View())
		if err != nil || change == nil {
			return refusedOperation(err) // nil if there is nothing to change
		}
		_, err = s.propose(ctx, backup.Command(change))
		if connect.CodeOf(err) != connect.CodeAborted || races == maxRaces { // Aborted: a row has changed meanwhile
			return err
		}
	}
}

// WatchBackupRun streams a run with its progress, until it has ended. All that it needs is in the state, so a client
// can continue with another leader. After a volume's backup, it goes on until a backup of the cluster's state knows of
// it: see addRecording.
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
			addRecording(v, status, now)
		}
	}
	return status
}

// addRecording says whether a volume's new backup still waits to be recorded in a backup of the cluster's state.
// Until then, a cluster that is restored from the target wouldn't know it.
func addRecording(v state.View, status *api.BackupRunStatus, now time.Time) {
	run := status.Run
	isOver, failure := backup.Recorded(v, run)
	if !isOver && now.Sub(run.EndedAt.AsTime()) >= recordTimeout {
		isOver = true
		failure = phrase.RunTimedOut(recordTimeout)
	}
	status.Recording = !isOver
	if failure != nil {
		status.Warning = fmt.Sprintf("a cluster that is restored from %q would not know this backup yet, because "+
			"the backup of the cluster's state failed: %s", run.Target, phrase.Text(failure))
	}
}

// progressOfRun returns how far the node of a run has come, or nil if it doesn't answer in time.
func (s *Server) progressOfRun(ctx context.Context, run *api.BackupRun) *api.BackupWork {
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
