package simulate

import (
	"time"

	"orch/engine/control/scale"
)

// queue is the model of a service under load that simulations and replays share. Requests are a fluid: they arrive
// evenly, the ready tasks handle as many as they can, and the rest wait for as long as it takes.
type queue struct {
	capacity float64 // requests per second that a ready task handles; 0: any number
	backlog  float64 // requests that wait

	// Since the last reading:
	seconds, arrived, handled float64
}

// pass lets time pass at a constant rate of arrivals per second. It returns for how much of it requests were waiting.
func (q *queue) pass(d time.Duration, rate float64, ready int32) (queued time.Duration) {
	arrived := rate * d.Seconds()
	work := q.backlog + arrived
	throughput := q.capacity * float64(ready) // requests per second
	left := max(work-throughput*d.Seconds(), 0)
	switch {
	case q.capacity == 0 && ready > 0: // a task handles any number
		left = 0
	case left > work*1e-6: // the tasks don't catch up; a smaller rest is a rounding error
		queued = d
	case q.backlog > 0 && throughput > rate: // they catch up within d
		secondsToCatchUp := q.backlog / (throughput - rate)
		queued = min(time.Duration(secondsToCatchUp*float64(time.Second)), d)
		left = 0
	default: // they keep up all the time
		left = 0
	}
	q.backlog = left
	q.seconds += d.Seconds()
	q.arrived += arrived
	q.handled = q.handled + work - left
	return queued
}

// read returns the load since the last reading, and starts the next. A handled request is in flight for latency, and a
// task at its capacity uses one CPU.
func (q *queue) read(latency time.Duration) scale.Reading {
	r := scale.Reading{Queue: q.backlog, InFlight: q.backlog}
	if q.seconds > 0 {
		r.Requests = q.arrived / q.seconds
		r.InFlight += q.handled / q.seconds * latency.Seconds()
		if q.capacity > 0 {
			r.CPUs = q.handled / q.seconds / q.capacity
		}
	}
	q.seconds, q.arrived, q.handled = 0, 0, 0
	return r
}
