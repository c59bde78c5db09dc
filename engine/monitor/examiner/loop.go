package examiner

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/monitor/event"
	"orch/engine/monitor/problem"
	"orch/engine/state"
	"orch/internal/wake"
)

// Each round has three steps. The cluster is examined, unless the last examination is recent enough. A problem.Watch
// decides which findings have lasted long enough to be raised, or have ended. Their rows are then stored, which causes
// the events that webhooks get. A problem has been told once its event exists.
//
// The log may take no entries, for example because the leader's disk is full. The loop then creates the events itself,
// and keeps the rows in `unstored` until the log works again.

const (
	// Interval is the pause between two examinations.
	Interval = 5 * time.Second
	// restInterval replaces it while nothing changes but the time.
	restInterval = 30 * time.Second
	// In a large cluster, these pauses grow with its size. An examination takes about a microsecond for each task.
	intervalPerRow, restPerRow = 200 * time.Microsecond, 2 * time.Millisecond
	// storeTimeout is how long the log may take to store problems. After that, they are told without it.
	storeTimeout = 10 * time.Second
	// retryInterval is the pause between attempts to store such problems after all. Each may take storeTimeout.
	retryInterval = 30 * time.Second
	// retryBatch is how many of them one attempt stores, so that its entry stays small.
	retryBatch = 1000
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
		unstored = map[string]*api.Problem{}   // the rows that were told although the log didn't take them, by id
		retried  time.Time                     // when storeLate was last called
	)
	// Post runs its function on this goroutine, so checks needs no lock.
	r.Go(func() { l.checkNodes(ctx, func(c nodeChecks) { r.Post(func() { checks = c }) }) })
	for r.Sleep(ctx, wake.Aligned(Interval)) {
		if len(unstored) > 0 && time.Since(retried) >= retryInterval {
			l.storeLate(ctx, unstored)
			retried = time.Now()
		}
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
		rows := watch.Next(l.Findings(), l.toldProblems(unstored), l.History, time.Now())
		l.store(ctx, rows, unstored)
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
	found := evidence.Examine()
	l.findings.Store(&found)
	return evidence.Now, nil
}

// toldProblems returns the newest row of each problem, whether or not the log has taken it.
func (l *Loop) toldProblems(unstored map[string]*api.Problem) (rows []*api.Problem) {
	for _, row := range l.Store.View().Problems() {
		if unstored[row.Id] == nil {
			rows = append(rows, row)
		}
	}
	return slices.AppendSeq(rows, maps.Values(unstored))
}

// store stores rows, which makes them events. If the log doesn't take them, it adds their events itself, and keeps the
// rows in unstored. The next leader doesn't know of such rows, and may report their problems again.
func (l *Loop) store(ctx context.Context, rows []*api.Problem, unstored map[string]*api.Problem) {
	// The row of an ended problem is deleted by the next command, so a command without rows may still be needed.
	if len(rows) == 0 && !slices.ContainsFunc(l.Store.View().Problems(), (*api.Problem).GetEnded) {
		return
	}
	err := l.propose(ctx, rows)
	if err == nil || ctx.Err() != nil { // an engine that no longer leads tells nothing
		for _, row := range rows {
			delete(unstored, row.Id)
		}
		return
	}
	if l.Store.View().Cluster().GetVersion() >= state.KeepsProblems { // with older engines, the refusal is expected
		l.Logger.Warn("cannot store problems; the next leader may report them again", "error", err)
	}
	for _, row := range rows {
		unstored[row.Id] = row
		e := event.OfProblem(row)
		e.Time = timestamppb.Now()
		l.Note(e)
	}
}

// storeLate tries again to store the rows that were told without the log, and removes them from unstored if it
// succeeds. Otherwise the next leader wouldn't know of their alarms, and so would never end them.
func (l *Loop) storeLate(ctx context.Context, unstored map[string]*api.Problem) {
	for _, row := range l.Store.View().Problems() {
		if proto.Equal(row, unstored[row.Id]) {
			delete(unstored, row.Id) // its entry was only slow
		}
	}
	var rows []*api.Problem
	ids := slices.Sorted(maps.Keys(unstored))
	for _, id := range ids[:min(len(ids), retryBatch)] {
		// Storing the row causes its event a second time. Follows makes the webhooks that got the first one skip it.
		row := proto.CloneOf(unstored[id])
		row.FollowsType = event.OfProblem(row).Type
		row.FollowsStack = row.Stack
		rows = append(rows, row)
	}
	if len(rows) == 0 {
		return
	}
	if err := l.propose(ctx, rows); err != nil {
		return // store has logged why the log takes no entries
	}
	for _, row := range rows {
		delete(unstored, row.Id)
	}
}

func (l *Loop) propose(ctx context.Context, rows []*api.Problem) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	_, err := l.Store.Propose(ctx, &api.Command{
		Time: timestamppb.Now(), Kind: &api.Command_ChangeProblems{ChangeProblems: &api.ChangeProblems{Problems: rows}},
	})
	return err
}
