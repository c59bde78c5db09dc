package dispatch

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/state"
	"orch/internal/wake"
)

// A backup run is a row that goes through steps. Its node gets the row as an order (backups.go), does the current step,
// and reports the result, which is called work. This file stores that result as BackupRun.Work. The
// leader's loops see it there, and move the run to its next step or end it.

// takeBackupReport takes a session's report on backups, unless a newer session has replaced it.
func (d *Dispatcher) takeBackupReport(s *session, report *api.BackupReport) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.sessions[s.node] == s {
		s.hasBackupReport = true // the agent may have runs that are over, so it needs orders even if they are empty
		s.news.Set()
		d.backupReports.put(s.node, report)
	}
}

// backupReports stores the work that nodes report in the rows of their runs. Sessions never wait for it.
type backupReports struct {
	hasWork wake.Signal

	mu      sync.Mutex
	reports map[string]*api.BackupReport // the newest of each node, by its id, until it is stored
}

func (r *backupReports) put(node string, report *api.BackupReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.reports == nil {
		r.reports = map[string]*api.BackupReport{}
	}
	r.reports[node] = report
	r.hasWork.Set()
}

// run stores reports until ctx ends.
func (r *backupReports) run(ctx context.Context, store loop.Store, log *slog.Logger) {
	r.hasWork.Each(ctx, func() {
		r.mu.Lock()
		reports := maps.Clone(r.reports)
		r.mu.Unlock()
		needsRetry := false
		for node, report := range reports {
			err := storeWork(ctx, store, node, report)
			switch {
			case err == nil:
				r.forget(node, report)
			case isFinalRefusal(err):
				log.Error("cannot record the backups of a node", "node", node, "error", err)
				r.forget(node, report)
			default: // a run has changed meanwhile, or the log can't commit right now
				needsRetry = true
			}
		}
		if needsRetry && wake.Sleep(ctx, retryPause) {
			r.hasWork.Set()
		}
	})
}

// forget drops a node's report, unless a newer one has arrived in the meantime.
func (r *backupReports) forget(node string, report *api.BackupReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.reports[node] == report {
		delete(r.reports, node)
	}
}

// isFinalRefusal reports whether the state has refused a command for another reason than a lost race.
func isFinalRefusal(err error) bool {
	refusal, isRefusal := errors.AsType[*state.Refusal](err)
	return isRefusal && refusal.Kind != state.Stale
}

// storeWork commits the work in a node's report that runs are waiting for.
func storeWork(ctx context.Context, store loop.Store, node string, report *api.BackupReport) error {
	runs := workedRuns(store.View(), node, report, time.Now())
	if len(runs) == 0 {
		return nil
	}
	_, err := store.Propose(ctx, &api.Command{
		Time: timestamppb.Now(),
		Kind: &api.Command_ChangeBackups{ChangeBackups: &api.ChangeBackups{PutRuns: runs}},
	})
	return err
}

// workedRuns returns copies of the runs whose current step a node's report completes, with the step's result as Work.
func workedRuns(v state.View, node string, report *api.BackupReport, now time.Time) (all []*api.BackupRun) {
	for _, run := range v.BackupRunsAt(node) {
		hasResult := run.Worked() || run.Work.GetError() != "" // for this step, or a failure of any step
		// In the step BackupStop, the leader stops the volume's tasks, and the node has no work to report.
		if hasResult || run.Step == api.BackupStop {
			continue
		}
		for _, w := range report.GetWork() {
			if w.Subject == run.Subject && w.Run == run.Id && w.Step == run.Step {
				run = proto.CloneOf(run)
				run.Work = checkedWork(run, w, now)
				all = append(all, run)
				break
			}
		}
	}
	return all
}
