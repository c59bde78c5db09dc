package simulate

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// A history (api.LoadHistory) is the load that the leader has recorded for a service. Its lists have one element for
// each interval: Requests is the arrivals per second, Count the tasks that were wanted, and Ready those that were
// ready. This file estimates from it what a Replay needs to know about the tasks.

// Recorded returns how a service has fared in a history. Its changes only have their counts and times. Queued, Capacity
// and Start are estimates: a history shows neither why a request waits, nor single tasks.
func Recorded(h *api.LoadHistory) Scaled {
	if !isComplete(h) {
		return Scaled{}
	}
	out := newScaled(h.Count[0])
	interval := h.Interval.AsDuration()
	waiting := backlogs(h)
	for i, count := range h.Count {
		if count != out.Last {
			out.change(&api.ScaleChange{From: out.Last, To: count, At: timestamppb.New(intervalStart(h, i))})
		}
		var queued time.Duration
		if waiting[i] > 0 {
			queued = interval
		}
		out.spend(interval, queued)
	}
	out.Capacity, out.IsLowerBound = estimateCapacity(h, waiting)
	out.Start = estimateStartTime(h)
	return out
}

// isComplete reports whether a history has at least one interval, and all of its lists.
func isComplete(h *api.LoadHistory) bool {
	n := len(h.GetCount())
	if n == 0 || h.Interval.AsDuration() <= 0 {
		return false
	}
	for _, length := range []int{len(h.Requests), len(h.InFlight), len(h.Queue), len(h.Cpus), len(h.Ready)} {
		if length != n {
			return false
		}
	}
	return true
}

// intervalStart returns when an interval of a history has begun.
func intervalStart(h *api.LoadHistory, i int) time.Time { return intervalEnd(h, i-1) }

// intervalEnd returns when an interval of a history has ended.
func intervalEnd(h *api.LoadHistory, i int) time.Time {
	return h.Until.AsTime().Add(-time.Duration(len(h.Count)-1-i) * h.Interval.AsDuration())
}

// backlogs returns how many requests lacked a task at the end of each interval. The queue of a history also has those
// that a task is working on, which by Little's law are the arrivals of one response time. So there is only a backlog
// where no task is ready, or where the queue is much longer than that.
//
// For example, at 100 requests per second and a usual response time of 0.1 s, 10 requests are being worked on. A queue
// of 25 is then no backlog, and a queue of 50 is a backlog of 40.
func backlogs(h *api.LoadHistory) []float64 {
	const noise = 10 // requests; a few wait briefly long before the tasks are overloaded
	var responseTimes []float64
	for i, rate := range h.Requests {
		if rate > 0 && h.Ready[i] > 0 {
			responseTimes = append(responseTimes, float64(h.Queue[i]/rate))
		}
	}
	usualTime := quantile(responseTimes, 0.25) // not the median: the tasks may have been overloaded most of the time
	all := make([]float64, len(h.Queue))
	for i, queue := range h.Queue {
		working := usualTime * float64(h.Requests[i])
		if h.Ready[i] == 0 {
			all[i] = float64(queue)
		} else if float64(queue) > 2*working+noise {
			all[i] = float64(queue) - working
		}
	}
	return all
}

// estimateCapacity returns how many requests per second a task has handled while there was a backlog. If there never
// was one, it returns the most that a task has handled.
func estimateCapacity(h *api.LoadHistory, waiting []float64) (capacity float64, isLowerBound bool) {
	var overloaded []float64
	for i, rate := range h.Requests {
		before := max(i-1, 0)
		if h.Ready[i] == 0 || h.Ready[before] == 0 {
			continue
		}
		backlogGrowth := (waiting[i] - waiting[before]) / h.Interval.AsDuration().Seconds()
		handled := float64(rate) - backlogGrowth
		// Only the tasks that were ready at both ends of the interval count.
		perTask := handled / float64(min(h.Ready[i], h.Ready[before]))
		capacity = max(capacity, perTask)
		// With a backlog at both ends of an interval, the tasks have worked at their limit.
		wasSaturated := i > 0 && waiting[before] > 0 && waiting[i] > 0
		if wasSaturated && h.Ready[i] == h.Ready[before] && perTask > 0 {
			overloaded = append(overloaded, perTask)
		}
	}
	if len(overloaded) >= 3 { // fewer may be a hiccup
		return quantile(overloaded, 0.5), false
	}
	return capacity, capacity > 0
}

// estimateStartTime returns the median time from a rise of the count until the new tasks were ready.
func estimateStartTime(h *api.LoadHistory) time.Duration {
	var starting []int // for each new task, the last interval without it
	var took []float64 // intervals
	for i := 1; i < len(h.Count); i++ {
		added := int(h.Count[i] - h.Count[i-1])
		for range max(added, 0) {
			starting = append(starting, i-1)
		}
		if added < 0 { // scaling down is assumed to remove the newest tasks
			removed := min(-added, len(starting))
			starting = starting[:len(starting)-removed]
		}
		// The oldest tasks are assumed to get ready first.
		unready := int(max(h.Count[i]-h.Ready[i], 0))
		for len(starting) > unready {
			took = append(took, float64(i-starting[0]))
			starting = starting[1:]
		}
	}
	return time.Duration(quantile(took, 0.5)) * h.Interval.AsDuration()
}

// quantile returns a quantile of a list, such as the median for 0.5, or 0 if the list is empty. It sorts the list. part
// must be below 1.
func quantile(list []float64, part float64) float64 {
	if len(list) == 0 {
		return 0
	}
	slices.Sort(list)
	return list[int(part*float64(len(list)))]
}
