package clusterapi

import (
	"context"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
)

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
		addBackupSteps(v, statuses)
		s.addRetries(ctx, statuses)
		return connect.NewResponse(&api.ListBackupsResponse{Statuses: statuses}), nil
	}
	statuses, err := backup.StatusesOf(v, time.Now(), r.Msg.Subject)
	if err != nil {
		return nil, withRefusalCode(err)
	}
	addBackupSteps(v, statuses)
	s.addRetries(ctx, statuses)
	out := &api.ListBackupsResponse{Statuses: statuses, Backups: backup.Listed(v, r.Msg.Subject)}
	return connect.NewResponse(out), nil
}

func addBackupSteps(v state.View, statuses []*api.BackupStatus) {
	trial := advice.On(v, time.Now())
	for _, status := range statuses {
		trial.AddBackupSteps(status)
	}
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
	var out *api.RunBackupResponse
	err := s.changeBackups(ctx, r.Msg.Subject, func(v state.View) (c *api.ChangeBackups, err error) {
		out, c, err = backup.Request(v, r.Msg, ca.From(ctx).ID, time.Now())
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

// changeBackups is decideAndPropose for the backups and runs of a subject.
func (s *Server) changeBackups(
	ctx context.Context, subject string, decide func(state.View) (*api.ChangeBackups, error),
) error {
	return s.decideAndPropose(ctx, api.StackOfSubject(subject), func(v state.View) (*api.Command, error) {
		change, err := decide(v)
		if err != nil || change == nil {
			return nil, withRefusalCode(withAdvice(v, err))
		}
		return backup.Command(change), nil
	})
}
