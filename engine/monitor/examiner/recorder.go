package examiner

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/monitor/event"
	"orch/engine/state"
)

const (
	// storeTimeout is how long the log may take to store problems. After that, they are sent without it.
	storeTimeout = 10 * time.Second
	// retryInterval is the pause between attempts to store such problems after all. Each may take storeTimeout.
	retryInterval = 30 * time.Second
	// retryBatch is how many of them one attempt stores, so that its entry stays small.
	retryBatch = 1000
)

// recorder stores the rows of problems, which causes their events. The log may take no entries, for example because the
// leader's disk is full. The recorder then creates the events itself, and keeps the rows until the log works again.
type recorder struct {
	store  loop.Store
	note   func(*api.Event)
	logger *slog.Logger

	unstored  map[string]*api.Problem // by id
	retriedAt time.Time
}

// rows returns the newest row of each problem, whether or not the log has taken it.
func (r *recorder) rows() (rows []*api.Problem) {
	for _, row := range r.store.View().Problems() {
		if r.unstored[row.Id] == nil {
			rows = append(rows, row)
		}
	}
	return slices.AppendSeq(rows, maps.Values(r.unstored))
}

// record stores rows, which makes them events. If the log doesn't take them, it adds their events itself, and keeps the
// rows in unstored. The next leader doesn't know of such rows, and may report their problems again.
func (r *recorder) record(ctx context.Context, rows []*api.Problem) {
	// The row of an ended problem is deleted by the next command, so a command without rows may still be needed.
	if len(rows) == 0 && !slices.ContainsFunc(r.store.View().Problems(), (*api.Problem).GetEnded) {
		return
	}
	err := r.propose(ctx, rows)
	if err == nil || ctx.Err() != nil { // an engine that no longer leads sends nothing
		for _, row := range rows {
			delete(r.unstored, row.Id)
		}
		return
	}
	if r.store.View().Cluster().GetVersion() >= state.KeepsProblems { // with older engines, the refusal is expected
		r.logger.Warn("cannot store problems; the next leader may report them again", "error", err)
	}
	for _, row := range rows {
		r.unstored[row.Id] = row
		e := event.OfProblem(row)
		e.Time = timestamppb.Now()
		r.note(e)
	}
}

// retryUnstored tries again to store the rows that were sent without the log, and removes them from unstored if it
// succeeds. Otherwise the next leader wouldn't know of their alarms, and so would never end them.
func (r *recorder) retryUnstored(ctx context.Context) {
	if len(r.unstored) == 0 || time.Since(r.retriedAt) < retryInterval {
		return
	}
	defer func() { r.retriedAt = time.Now() }()

	for _, row := range r.store.View().Problems() {
		if proto.Equal(row, r.unstored[row.Id]) {
			delete(r.unstored, row.Id) // its entry was only slow
		}
	}
	var rows []*api.Problem
	ids := slices.Sorted(maps.Keys(r.unstored))
	for _, id := range ids[:min(len(ids), retryBatch)] {
		// Storing the row causes its event a second time. Follows makes the webhooks that got the first one skip it.
		row := proto.CloneOf(r.unstored[id])
		row.FollowsType = event.OfProblem(row).Type
		row.FollowsStack = row.Stack
		rows = append(rows, row)
	}
	if len(rows) == 0 {
		return
	}
	if err := r.propose(ctx, rows); err != nil {
		return // record has logged why the log takes no entries
	}
	for _, row := range rows {
		delete(r.unstored, row.Id)
	}
}

func (r *recorder) propose(ctx context.Context, rows []*api.Problem) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	_, err := r.store.Propose(ctx, &api.Command{
		Time: timestamppb.Now(), Kind: &api.Command_ChangeProblems{ChangeProblems: &api.ChangeProblems{Problems: rows}},
	})
	return err
}
