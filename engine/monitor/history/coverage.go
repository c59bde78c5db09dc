package history

import (
	"time"

	"orch/engine/api"
	"orch/internal/span"
)

// minRecorded is the share of a step that a node must have recorded for the step to count as whole. A restart of its
// agent takes less.
const minRecorded = 0.8

// coverage is how much of each step one node has recorded.
type coverage struct {
	seconds    []float64 // by step; 0: nothing
	isLacking  []bool    // by step: it was in the cluster, and has recorded too little
	unrecorded time.Duration
}

func coverageOf(r Range, node *api.Node, host []*api.HostPoint) coverage {
	c := coverage{seconds: make([]float64, r.Steps), isLacking: make([]bool, r.Steps)}
	for _, p := range host {
		if int(p.Step) < r.Steps && p.Seconds > 0 {
			c.seconds[p.Step] = float64(p.Seconds)
		}
	}
	// A node needs a moment to start after it has joined, and it may not have stored its newest intervals yet.
	first := span.Later(node.CreatedAt.AsTime().Add(api.HistoryInterval), r.Now.Add(-api.HistoryKept))
	last := r.Now.Truncate(api.HistoryInterval).Add(-api.HistoryInterval)
	for step, seconds := range c.seconds {
		expected := span.Earlier(r.start(step+1), last).Sub(span.Later(r.start(step), first))
		recorded := time.Duration(seconds * float64(time.Second))
		if recorded.Seconds() < minRecorded*expected.Seconds() {
			c.isLacking[step] = true
			c.unrecorded += expected - recorded
		}
	}
	return c
}
