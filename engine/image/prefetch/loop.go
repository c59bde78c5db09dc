package prefetch

import (
	"context"
	"log/slog"
	"time"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/state"
)

// askTimeout is how long a node has to accept a query. It answers before it loads anything.
const askTimeout = 10 * time.Second

// Loop sends the loads of Plan to their nodes, each once.
type Loop struct {
	View   func() state.View
	Ask    func(ctx context.Context, node string, query *api.Ask) (*api.Answer, error)
	Logger *slog.Logger
}

// Run runs the loop on the leader until ctx ends.
func (l *Loop) Run(ctx context.Context, r *loop.Run) error {
	r.Watch(&api.Release{})
	var sent map[Load]bool
	for {
		var queries map[string]*api.PrefetchQuery
		queries, sent = unsent(Plan(l.View()), sent)
		for node, query := range queries {
			r.Go(func() { l.send(ctx, node, query) })
		}
		if _, ok := r.Wait(ctx, loop.Wait{}); !ok {
			return nil
		}
	}
}

// unsent returns the queries, by node, for the loads that aren't in sent, and what counts as sent afterwards.
func unsent(loads []Load, sent map[Load]bool) (map[string]*api.PrefetchQuery, map[Load]bool) {
	queries, all := map[string]*api.PrefetchQuery{}, map[Load]bool{}
	for _, load := range loads {
		all[load] = true
		if sent[load] {
			continue
		}
		if queries[load.Node] == nil {
			queries[load.Node] = &api.PrefetchQuery{}
		}
		query := queries[load.Node]
		query.Images = append(query.Images, &api.ImageRef{Stack: load.Stack, Id: load.Image})
	}
	return queries, all
}

// send doesn't retry, because a node loads an image anyway when a task needs it.
func (l *Loop) send(ctx context.Context, node string, query *api.PrefetchQuery) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if _, err := l.Ask(ctx, node, &api.Ask{What: &api.Ask_Prefetch{Prefetch: query}}); err != nil {
		l.Logger.Debug("cannot have a node prefetch images", "node", node, "error", err)
	}
}
