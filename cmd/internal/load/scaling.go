package load

import (
	"time"

	"orch/engine/api"
)

// meanInterval is the time over which the load of a service is averaged. A chart has no room for all samples.
const meanInterval = 10 * time.Second

// ScalingHistory is the last hour of a service with autoscale. The load is the total of all its tasks.
type ScalingHistory struct {
	Requests, CPUs []Sample // means
	Count          []Sample // each is valid until the next; the first and the last mark the ends of the history
}

// Scaling returns the series of a history, which may be nil.
func Scaling(h *api.LoadHistory) ScalingHistory {
	out := ScalingHistory{Requests: means(h, h.GetRequests()), CPUs: means(h, h.GetCpus())}
	for i, n := range h.GetCount() {
		if i == 0 || i == len(h.Count)-1 || n != h.Count[i-1] {
			out.Count = append(out.Count, Sample{intervalEnd(h, len(h.Count)-1-i), float64(n)})
		}
	}
	return out
}

// intervalEnd returns the end of the interval that has age intervals after it.
func intervalEnd(h *api.LoadHistory, age int) time.Time {
	return h.Until.AsTime().Add(-time.Duration(age) * h.Interval.AsDuration())
}

// means averages one list of a history. Its groups follow the clock, so that old peaks keep their height.
func means(h *api.LoadHistory, list []float32) (all []Sample) {
	sum, n := 0.0, 0.0
	for i, x := range list {
		at := intervalEnd(h, len(list)-1-i)
		sum += float64(x)
		n++
		next := at.Add(h.Interval.AsDuration())
		endsGroup := next.Truncate(meanInterval).After(at)
		if endsGroup || i == len(list)-1 {
			all = append(all, Sample{at, sum / n})
			sum, n = 0, 0
		}
	}
	return all
}

// ProbeValues returns the values that a policy's probe had between two times. Each is valid until the next.
func ProbeValues(h *api.ValueHistory, from, to time.Time) (all []Sample) {
	for i, t := range h.Times[:min(len(h.Times), len(h.Values))] {
		switch at := t.AsTime(); {
		case !at.After(from): // of the earlier values, only the last one is still valid at the start
			all = []Sample{{from, h.Values[i]}}
		case !at.After(to):
			all = append(all, Sample{at, h.Values[i]})
		}
	}
	if len(all) > 0 {
		all = append(all, Sample{to, all[len(all)-1].Value})
	}
	return all
}
