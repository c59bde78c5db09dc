package dispatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
	var nodes []*api.Node
	for _, n := range d.Store.View().Nodes() {
		if n.Status == api.NodeUp {
			nodes = append(nodes, n)
		}
	}
	answers := make([]*api.Answer, len(nodes))
	errs := make([]error, len(nodes))
	ask := func() *api.Ask { return &api.Ask{What: &api.Ask_Traffic{Traffic: query}} }
	var work sync.WaitGroup
	for i, node := range nodes {
		work.Go(func() { answers[i], errs[i] = d.Ask(ctx, node.Id, ask()) })
	}
	work.Wait()
	for i, node := range nodes {
		if errs[i] != nil {
			silent = append(silent, node.Id)
			continue
		}
		// While a node was cut off, its clients have failed because it reached no task, whatever their version.
		count := answers[i].GetTraffic()
		dropOlderThan(count, time.Since(node.StatusSince.AsTime()))
		counts = append(counts, count)
	}
	if len(counts) == 0 && len(silent) > 0 {
		return nil, silent, fmt.Errorf("no node has answered: %w", errors.Join(errs...))
	}
	return counts, silent, nil
}

// dropOlderThan removes the requests beyond an age from the tasks of a count, which may be nil.
func dropOlderThan(count *api.TrafficCount, age time.Duration) {
	if age < 0 {
		return // an earlier leader's clock was ahead, which must not hide all requests
	}
	isOlder := func(s *api.TrafficSecond) bool { return s.AgeMs > age.Milliseconds() }
	for _, task := range count.GetTasks() {
		task.Seconds = slices.DeleteFunc(task.Seconds, isOlder)
	}
}
