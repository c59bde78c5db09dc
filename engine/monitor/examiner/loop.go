package examiner

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/monitor/problem"
	"orch/internal/wake"
)

// Each round has three steps. The cluster is examined, unless the last examination is recent enough. A problem.Watch
// decides which findings have lasted long enough to be raised, or have ended. Their rows are then stored, which causes
// the events that webhooks get.

const (
	// Interval is the pause between two examinations.
	Interval = 5 * time.Second
	// restInterval replaces it while nothing changes but the time.
	restInterval = 30 * time.Second
	// In a large cluster, these pauses grow with its size. An examination takes about a microsecond for each task.
	intervalPerRow, restPerRow = 200 * time.Microsecond, 2 * time.Millisecond
)

// Loop examines the cluster while it runs, and stores the problems that last. Only the leader may run it.
type Loop struct {
	Cluster Cluster
	Store   loop.Store
	History func() []*api.Event // returns the recent events, oldest first
	Note    func(*api.Event)    // adds an event that isn't in the log
	Logger  *slog.Logger

	findings atomic.Pointer[[]problem.Finding]
}

// Findings returns the result of the newest examination, or nil unless the loop runs. It may be called concurrently.
func (l *Loop) Findings() []problem.Finding {
	if all := l.findings.Load(); all != nil {
		return *all
	}
	return nil
}

// Run runs the loop until ctx ends.
func (l *Loop) Run(ctx context.Context, r *loop.Run) error {
	defer l.findings.Store(nil)
	var (
		watch    problem.Watch
		checks   nodeChecks
		last     = examination{at: time.Now()} // the first one waits for its pause, too
		problems = recorder{store: l.Store, note: l.Note, logger: l.Logger, unstored: map[string]*api.Problem{}}
	)
	// Post runs its function on this goroutine, so checks needs no lock.
	r.Go(func() { l.checkNodes(ctx, func(c nodeChecks) { r.Post(func() { checks = c }) }) })
	for r.Sleep(ctx, wake.Aligned(Interval)) {
		problems.retryUnstored(ctx)
		acknowledgements := acknowledgementsToJudge(l.Store.View()) // first, so that none is newer than the findings
		inputs := l.fingerprint(ctx, checks)
		if time.Since(last.at) >= l.pause(inputs != last.inputs) {
			at, err := l.examine(ctx, checks)
			if err != nil {
				return fmt.Errorf("cannot examine the cluster: %w", err)
			}
			last = examination{at, inputs}
		}
		if inputs != last.inputs {
			// The cluster has changed, but it is so large that the next examination isn't due yet. If the watch got the
			// outdated findings again, it would take a brief problem for a lasting one.
			continue
		}
		// Without a new examination, the findings still hold, and the watch counts the time that they have lasted.
		rows := watch.Next(l.Findings(), problems.rows(), l.History, time.Now())
		problems.record(ctx, rows)
		l.deleteAcknowledgements(ctx, watch.Lapsed(acknowledgements, l.Findings(), problems.rows(), time.Now()))
	}
	return nil
}

// examination says when the cluster was examined, and in which state.
type examination struct {
	at     time.Time
	inputs string // see fingerprint
}

// fingerprint returns a text that changes with the state, the engines and the checks of nodes. Other changes, such as
// those that time brings, are found after the longer pause.
func (l *Loop) fingerprint(ctx context.Context, checks nodeChecks) string {
	info, _ := call(ctx, l.Cluster.Info, &api.InfoRequest{}) // the leader's own returns no error
	return fmt.Sprint(info.AppliedIndex, info.CommitStall, info.Engines, checks.revision)
}

// pause returns the shortest time from one examination to the next.
func (l *Loop) pause(hasChanged bool) time.Duration {
	nodes, tasks := l.Store.View().Size()
	rows := time.Duration(tasks + nodes)
	if hasChanged {
		return rows * intervalPerRow
	}
	return max(restInterval, rows*restPerRow)
}

// examine updates the findings, and returns the time of their evidence.
func (l *Loop) examine(ctx context.Context, checks nodeChecks) (time.Time, error) {
	evidence, err := Gather(ctx, l.Cluster)
	if err != nil {
		return time.Time{}, err
	}
	evidence.Network, evidence.Images = checks.network, checks.images
	found := slices.DeleteFunc(evidence.Examine(), problem.Finding.IsRoutine)
	l.findings.Store(&found)
	return evidence.Now, nil
}
