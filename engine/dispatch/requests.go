package dispatch

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"orch/engine/api"
)

// countTimeout is how long a node has to report its requests. A bad version goes on failing clients meanwhile.
const countTimeout = time.Second

// Requests returns what each node that is up has counted, and the ids of the nodes that haven't answered in time. It
// only fails if none has.
func (d *Dispatcher) Requests(
	ctx context.Context, query *api.TrafficQuery,
) (counts []*api.TrafficCount, silent []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	var nodes []string
	for _, n := range d.Store.View().Nodes() {
		if n.Status == api.NodeUp {
			nodes = append(nodes, n.Id)
		}
	}
	answers := make([]*api.Answer, len(nodes))
	errs := make([]error, len(nodes))
	var work sync.WaitGroup
	for i, node := range nodes {
		work.Go(func() { answers[i], errs[i] = d.Ask(ctx, node, &api.Ask{What: &api.Ask_Traffic{Traffic: query}}) })
	}
	work.Wait()
	for i, node := range nodes {
		if errs[i] != nil {
			silent = append(silent, node)
		} else {
			counts = append(counts, answers[i].GetTraffic())
		}
	}
	if len(counts) == 0 && len(silent) > 0 {
		return nil, silent, fmt.Errorf("no node has answered: %w", errors.Join(errs...))
	}
	return counts, silent, nil
}
