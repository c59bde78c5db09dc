package scale

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// Kept is how long the load of a service is kept.
const Kept = time.Hour

// Reading is the load on all tasks of a service in the interval that has just ended, as in api.LoadHistory.
type Reading struct {
	Requests        float64 // per second
	InFlight, Queue float64 // requests at the end of the interval
	CPUs            float64 // CPU seconds per second
	// SilentNode is the name of a node that didn't report, so that the load may be higher.
	SilentNode string
}

// history is the load of the last hour. Its lists only grow at their ends, so parts of them may be shared.
type history struct {
	until                           time.Time
	requests, inFlight, queue, cpus []float32
	count, ready                    []int32
}

// add appends a reading.
func (h *history) add(sit Situation, r Reading, now time.Time) {
	if !h.until.IsZero() {
		h.fillGap(sit, r, now)
	}
	h.push(sit, r)
	h.until = now
}

// fillGap repeats a new reading for the intervals that were missed before it. If the service had no tasks at the last
// reading, those intervals had no load.
func (h *history) fillGap(sit Situation, r Reading, now time.Time) {
	if h.endsWithoutTasks() {
		sit, r = Situation{}, Reading{}
	}
	elapsed := min(now.Sub(h.until), Kept).Round(api.LoadInterval)
	missed := intervals(elapsed) - 1 // the last interval is the reading's own
	for range missed {
		h.push(sit, r)
	}
}

func (h *history) push(sit Situation, r Reading) {
	h.requests = push(h.requests, float32(r.Requests))
	h.inFlight = push(h.inFlight, float32(r.InFlight))
	h.queue = push(h.queue, float32(r.Queue))
	h.cpus = push(h.cpus, float32(r.CPUs))
	h.count = push(h.count, sit.Count)
	h.ready = push(h.ready, sit.Ready)
}

func (h *history) endsWithoutTasks() bool { return len(h.count) > 0 && h.count[len(h.count)-1] == 0 }

// last returns the end of the history.
func (h *history) last(window time.Duration) *api.LoadHistory {
	n := intervals(window)
	return &api.LoadHistory{
		Interval: durationpb.New(api.LoadInterval), Until: timestamppb.New(h.until),
		Requests: tail(h.requests, n), InFlight: tail(h.inFlight, n), Queue: tail(h.queue, n), Cpus: tail(h.cpus, n),
		Count: tail(h.count, n), Ready: tail(h.ready, n),
	}
}

func intervals(d time.Duration) int { return int(d / api.LoadInterval) }

// push appends x, and drops what is older than Kept.
func push[T any](list []T, x T) []T {
	list = append(list, x)
	return list[max(len(list)-intervals(Kept), 0):]
}

// tail returns the last n elements, without spare capacity, so that appending to them can't change the list.
func tail[T any](list []T, n int) []T { return list[max(len(list)-n, 0):len(list):len(list)] }
