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
		examined string // the inputs of the last examination
		at       = time.Now()
		unstored = map[string]*api.Problem{}
		retried  time.Time
	)
	r.Go(func() { l.checkNodes(ctx, func(c nodeChecks) { r.Post(func() { checks = c }) }) })
	for r.Sleep(ctx, wake.Aligned(Interval)) {
		if len(unstored) > 0 && time.Since(retried) >= retryInterval {
			l.storeLate(ctx, unstored)
			retried = time.Now()
		}
		info, _ := call(ctx, l.Cluster.Info, &api.InfoRequest{}) // the leader's own returns no error
		inputs := fmt.Sprint(info.AppliedIndex, info.CommitStall, info.Engines, checks.revision)
		nodes, tasks := l.Store.View().Size()
		size := time.Duration(tasks + nodes)
		pause := size * intervalPerRow
		if inputs == examined {
			pause = max(restInterval, size*restPerRow)
		}
		if time.Since(at) >= pause {
			p, err := Gather(ctx, l.Cluster)
			if err != nil {
				return fmt.Errorf("cannot examine the cluster: %w", err)
			}
			p.Network, p.Images = checks.network, checks.images
			found := p.Examine()
			l.findings.Store(&found)
			examined, at = inputs, p.Now
		}
		if inputs != examined { // outdated findings would make a moment look like a minute
			continue
		}
		isReplaced := func(p *api.Problem) bool { return unstored[p.Id] != nil }
		stored := slices.AppendSeq(slices.DeleteFunc(l.Store.View().Problems(), isReplaced), maps.Values(unstored))
		l.store(ctx, watch.Next(l.Findings(), stored, l.History, time.Now()), unstored)
	}
	return nil
}

// store stores rows, which makes them events. If the log doesn't take them, that is all the more reason to tell: it
// adds their events itself, and keeps the rows in unstored. Only then may the next leader repeat them.
func (l *Loop) store(ctx context.Context, rows []*api.Problem, unstored map[string]*api.Problem) {
	if len(rows) == 0 && !slices.ContainsFunc(l.Store.View().Problems(), (*api.Problem).GetEnded) { // to be deleted
		return
	}
	err := l.propose(ctx, rows)
	if err != nil && ctx.Err() == nil && l.Store.View().Cluster().GetVersion() >= state.KeepsProblems {
		l.Logger.Warn("cannot store problems; the next leader may report them again", "error", err)
	}
	for _, row := range rows {
		if delete(unstored, row.Id); err != nil && ctx.Err() == nil {
			e := event.OfProblem(row)
			e.Time, unstored[row.Id] = timestamppb.Now(), row
			l.Note(e)
		}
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
		// Its event follows the one that was already told, so no webhook gets it twice.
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
