package dispatch

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/state"
	"orch/internal/wake"
)

// takeBackupReport takes a session's report on backups, unless a newer session has replaced it.
func (d *Dispatcher) takeBackupReport(s *session, report *api.BackupReport) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.sessions[s.node] == s {
		s.backups = true
		s.news.Set()
		d.results.put(s.node, report)
	}
}

// results stores the work that nodes report in the rows of their runs. Sessions never wait for it.
type results struct {
	filled wake.Signal // wakes run

	mu      sync.Mutex
	reports map[string]*api.BackupReport // the newest of each node, by its id, until it is stored
}

func (r *results) put(node string, report *api.BackupReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.reports == nil {
		r.reports = map[string]*api.BackupReport{}
	}
	r.reports[node] = report
	r.filled.Set()
}

// run stores reports until ctx ends.
func (r *results) run(ctx context.Context, store loop.Store, log *slog.Logger) {
	r.filled.Each(ctx, func() {
		r.mu.Lock()
		reports := maps.Clone(r.reports)
		r.mu.Unlock()
		failed := false
		for node, report := range reports {
			var err error
			if runs := workedRuns(store.View(), node, report, time.Now()); len(runs) > 0 {
				_, err = store.Propose(ctx, &api.Command{
					Time: timestamppb.Now(),
					Kind: &api.Command_ChangeBackups{ChangeBackups: &api.ChangeBackups{PutRuns: runs}},
				})
			}
			if refusal := (*state.Refusal)(nil); errors.As(err, &refusal) && refusal.Kind != state.Stale {
				log.Error("cannot record the backups of a node", "node", node, "error", err)
			} else if err != nil {
				failed = true
				continue
			}
			r.mu.Lock()
			if r.reports[node] == report {
				delete(r.reports, node)
			}
			r.mu.Unlock()
		}
		if failed && wake.Sleep(ctx, reportAgain) {
			r.filled.Set()
		}
	})
}

// workedRuns returns the runs that wait for work in a node's report, with that work.
func workedRuns(v state.View, node string, report *api.BackupReport, now time.Time) (all []*api.BackupRun) {
	for _, run := range v.BackupRunsAt(node) {
		if run.Worked() || run.Work.GetError() != "" || run.Step == api.BackupStop {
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

// maxWorkText is the most bytes of a text in a node's report that the log gets.
const maxWorkText = 4 << 10

// maxRemaining is the most ids of snapshots in a report that the log gets.
const maxRemaining = 10_000

// maxWorkDetails is the most bytes that the log gets of a folder's attributes and a repository's damage.
const maxWorkDetails = 256 << 10

// checkedWork returns a node's work as it is stored.
func checkedWork(run *api.BackupRun, reported *api.BackupWork, now time.Time) *api.BackupWork {
	w := proto.CloneOf(reported)
	w.ProtoReflect().SetUnknown(nil)
	w.ErrorCode = shortened(w.ErrorCode)
	w.Error, w.Mark, w.Doing, w.Done = shortened(w.Error), shortened(w.Mark), "", 0
	switch uploads := run.Kind == api.RunBackup && (w.Step == api.BackupRunning || w.Step == api.BackupUpload); {
	case !uploads || w.Error != "":
		w.Snapshot = ""
	case isInvalidID(w.Snapshot):
		w.Snapshot, w.Error = "", "the node reported no valid id of a snapshot"
	case w.TakenAt == nil:
		w.TakenAt = run.CreatedAt
	}
	if proto.Size(w.Root)+proto.Size(w.Damage) > maxWorkDetails {
		w.Snapshot, w.Root, w.Damage, w.Error = "", nil, nil, "the node's report is too large"
	}
	// After a backup, those that the list lacks are given up, so a part of it would be worse than none.
	if run.DeletesRepository {
		w.Remaining = slices.DeleteFunc(w.Remaining[:min(len(w.Remaining), maxRemaining)], isInvalidID)
	} else if !slices.Contains(w.Remaining, w.Snapshot) || slices.ContainsFunc(w.Remaining, isInvalidID) {
		w.Remaining = nil
	} else if len(w.Remaining) > maxRemaining {
		w.Snapshot, w.Remaining = "", nil
		w.Error = "the repository has lost a backup, and has too many snapshots to check the others; " +
			"remove the lost one with `orch backup rm`"
	}
	// Schedules, retention and alerts rely on this time, and the node's clock may be wrong.
	if w.TakenAt != nil && w.TakenAt.AsTime().After(now) {
		w.TakenAt = timestamppb.New(now)
	}
	if w.TakenAt != nil && w.TakenAt.AsTime().Before(run.CreatedAt.AsTime()) {
		w.TakenAt = run.CreatedAt
	}
	return w
}

func isInvalidID(id string) bool { return len(id) != 64 || strings.Trim(id, "0123456789abcdef") != "" }

// shortened returns text without its middle if it is too long: an error starts with what failed, and ends with why.
func shortened(text string) string {
	if len(text) <= maxWorkText {
		return text
	}
	const gap = " ... "
	half := (maxWorkText - len(gap)) / 2
	return strings.ToValidUTF8(text[:half]+gap+text[len(text)-half:], "")
}
