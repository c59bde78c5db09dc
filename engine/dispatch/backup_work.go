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

// A backup run is a row that goes through steps. Its node gets the row as an order (backups.go), does the current step,
// and reports the result, which is called work. This file checks that result and stores it as BackupRun.Work. The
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

// maxWorkText is the most bytes of a text in a node's report that the log gets.
const maxWorkText = 4 << 10

// maxRemaining is the most ids of snapshots in a report that the log gets.
const maxRemaining = 10_000

// maxWorkDetails is the most bytes that the log gets of a folder's attributes and a repository's damage.
const maxWorkDetails = 256 << 10

// checkedWork returns a node's work as it is stored: limited in size, and without implausible values.
func checkedWork(run *api.BackupRun, reported *api.BackupWork, now time.Time) *api.BackupWork {
	w := proto.CloneOf(reported)
	w.ProtoReflect().SetUnknown(nil) // fields that this engine doesn't know would escape the limits below
	w.ErrorCode = shortened(w.ErrorCode)
	w.Error = shortened(w.Error)
	w.Mark = shortened(w.Mark) // identifies the folder that a restore or a volume snapshot has filled
	w.Doing, w.Done = "", 0    // progress isn't stored

	// A backup has either the single step BackupRunning, or several steps that end with BackupUpload.
	uploads := run.Kind == api.RunBackup && (w.Step == api.BackupRunning || w.Step == api.BackupUpload)
	switch {
	case !uploads || w.Error != "":
		w.Snapshot = "" // only a successful upload makes one
	case isInvalidID(w.Snapshot):
		failWork(w, "the node reported no valid id of a snapshot")
	case w.TakenAt == nil: // a valid snapshot, but without its time
		w.TakenAt = run.CreatedAt
	}
	if proto.Size(w.Root)+proto.Size(w.Damage) > maxWorkDetails {
		w.Root, w.Damage = nil, nil
		failWork(w, "the node's report is too large")
	}
	limitRemaining(run, w) // after the checks above, because it relies on w.Snapshot

	// Schedules, retention and alerts rely on this time, and the node's clock may be wrong.
	if w.TakenAt != nil && w.TakenAt.AsTime().After(now) {
		w.TakenAt = timestamppb.New(now)
	}
	if w.TakenAt != nil && w.TakenAt.AsTime().Before(run.CreatedAt.AsTime()) {
		w.TakenAt = run.CreatedAt
	}
	return w
}

// limitRemaining checks the list of restic snapshots that a node has found in the repository.
func limitRemaining(run *api.BackupRun, w *api.BackupWork) {
	if run.DeletesRepository {
		// The run was meant to delete the repository, and these snapshots have prevented that. A part of them will do.
		first := w.Remaining[:min(len(w.Remaining), maxRemaining)]
		w.Remaining = slices.DeleteFunc(first, isInvalidID)
		return
	}
	// A backup only reports the list if the repository has lost a snapshot. All backups that the list lacks are then
	// given up, so an incomplete list is worse than none. A complete one has at least the snapshot that was just made.
	isPlausible := slices.Contains(w.Remaining, w.Snapshot) && !slices.ContainsFunc(w.Remaining, isInvalidID)
	if !isPlausible {
		w.Remaining = nil
		return
	}
	if len(w.Remaining) > maxRemaining {
		w.Remaining = nil
		failWork(w, "the repository has lost a backup, and has too many snapshots to check the others; "+
			"remove the lost one with `orch backup rm`")
	}
}

func failWork(w *api.BackupWork, reason string) {
	w.Snapshot = ""
	w.Error = reason
	w.ErrorCode = api.BackupErrorOther
}

// isInvalidID reports whether id is anything but the full id of a restic snapshot: 64 hexadecimal digits.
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
