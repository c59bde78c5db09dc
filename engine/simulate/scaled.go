package simulate

import (
	"time"

	"orch/engine/api"
)

// Scaled is how a service with autoscale has fared under a load.
type Scaled struct {
	Changes           []*api.ScaleChange // oldest first, with their reasons as text
	First, Last, Peak int32              // counts
	TaskMinutes       float64            // the count, summed over the time
	Queued            time.Duration      // how long requests were waiting for a task
	Took              time.Duration      // the whole time

	// The rest is only set for a history and its replay.

	// Capacity is how many requests per second one task handles. 0: the history has none that were handled.
	Capacity float64
	// IsLowerBound is set if the tasks were never overloaded, so that Capacity is only the most that one was seen to
	// handle. With fewer tasks than in the history, Queued may then be too high.
	IsLowerBound bool
	// Start is how long a new task takes to become ready. 0: none did in the history, and a replay's are ready at once.
	Start time.Duration
}

func newScaled(count int32) Scaled { return Scaled{First: count, Last: count, Peak: count} }

func (s *Scaled) change(c *api.ScaleChange) {
	s.Changes = append(s.Changes, c)
	s.Last = c.To
	s.Peak = max(s.Peak, c.To)
}

// spend records a time in which the count stayed the same.
func (s *Scaled) spend(d, queued time.Duration) {
	s.TaskMinutes += float64(s.Last) * d.Minutes()
	s.Queued += queued
	s.Took += d
}
