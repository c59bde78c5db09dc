package metrics

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	proposals = prometheus.NewDesc("orch_engine_proposal_duration_seconds",
		"Commands that this engine has proposed: time until they were applied, or failed.", nil, nil)
	passes = prometheus.NewDesc("orch_engine_reconcile_duration_seconds",
		"Passes of the control loop: time to decide, without writing the log.", nil, nil)
	queue = gauge("engine_reconcile_queue_length", "Number of services that were due in the newest pass.")
)

// Timings sums up how long an engine takes for its work. The zero value is ready for concurrent use.
type Timings struct {
	mu                  sync.Mutex
	proposals, passes   uint64
	proposing, planning time.Duration
	due                 int
}

// Proposed counts a proposal.
func (t *Timings) Proposed(took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.proposals++
	t.proposing += took
}

// Planned counts a pass of the control loop.
func (t *Timings) Planned(services int, took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.passes++
	t.planning += took
	t.due = services
}

func (t *Timings) collect(out samples) {
	t.mu.Lock()
	defer t.mu.Unlock()
	out <- prometheus.MustNewConstSummary(proposals, t.proposals, t.proposing.Seconds(), nil)
	out <- prometheus.MustNewConstSummary(passes, t.passes, t.planning.Seconds(), nil)
	out.add(queue, float64(t.due))
}
