package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/monitor/history"
	"orch/engine/state"
)

// gatherLimits bound the time and the memory that it takes to ask the nodes for their history.
type gatherLimits struct {
	nodesAtOnce  int           // and so the answers in memory
	queryTimeout time.Duration // so that a few silent nodes don't use up the time of all the others
	totalTimeout time.Duration
}

// reportLimits apply to GetHistory. The web UI waits for 30 seconds.
var reportLimits = gatherLimits{nodesAtOnce: 8, queryTimeout: 10 * time.Second, totalTimeout: 25 * time.Second}

// gatherHistory asks the selected nodes, and merges their answers as they arrive.
func gatherHistory(
	ctx context.Context, v state.View, sessions Nodes, selection history.Selection, limits gatherLimits,
) *api.GetHistoryResponse {
	ctx, cancel := context.WithTimeout(ctx, limits.totalTimeout)
	defer cancel()
	var mu sync.Mutex // guards merger
	merger := history.NewMerger(v, selection, time.Now())
	queries := merger.Queries()
	gatherNode := func(n *api.Node) {
		for _, query := range queries {
			answer, err := askHistory(ctx, sessions, n, query, limits)
			mu.Lock()
			if err == nil {
				merger.Add(n, answer)
			} else {
				merger.AddSilent(n, withoutNode(err))
			}
			mu.Unlock()
			if err != nil {
				return
			}
		}
	}
	slots := make(chan struct{}, limits.nodesAtOnce)
	var work sync.WaitGroup
	for _, n := range selection.Nodes {
		slots <- struct{}{}
		work.Go(func() {
			defer func() { <-slots }()
			gatherNode(n)
		})
	}
	work.Wait()
	return merger.Report()
}

// askHistory sends one query to a node. Its errors don't name the node.
func askHistory(
	ctx context.Context, sessions Nodes, n *api.Node, query *api.HistoryQuery, limits gatherLimits,
) (*api.NodeHistory, error) {
	if n.Status != api.NodeUp {
		return nil, errors.New("it is " + n.Status)
	}
	outOfTime := fmt.Errorf("the %s for asking all nodes ran out", limits.totalTimeout)
	if ctx.Err() != nil {
		return nil, outOfTime
	}
	queryCtx, cancel := context.WithTimeout(ctx, limits.queryTimeout)
	defer cancel()
	// A node that is up needs a moment to connect to a new leader, but most that aren't connected have just failed.
	if !connectsWithin(queryCtx, sessions, n.Id, limits.queryTimeout/5) {
		return nil, errors.New("it is not connected")
	}
	answer, err := sessions.Ask(queryCtx, n.Id, &api.Ask{What: &api.Ask_History{History: query}})
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, outOfTime
	case errors.Is(err, context.DeadlineExceeded):
		return nil, fmt.Errorf("it did not answer within %s", limits.queryTimeout)
	case err != nil:
		return nil, err
	case answer.GetHistory() == nil:
		return nil, errors.New("its answer is empty")
	}
	return answer.History, nil
}
