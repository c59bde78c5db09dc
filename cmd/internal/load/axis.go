package load

import (
	"slices"
	"time"

	"orch/engine/api"
)

// skewTolerance is how far a node's clock may differ from the others before its history is shifted. It exceeds the time
// that nodes have to respond.
const skewTolerance = 5 * time.Second

// span is the time that one history covers.
type span struct {
	until    time.Time
	interval time.Duration
	length   int // in intervals
}

// axis is the time axis on which histories are added up. Each node starts its intervals at a different moment, so their
// ends are rounded to multiples of the interval.
type axis struct {
	start    time.Time // of the first sample
	interval time.Duration
	length   int
}

// newAxis returns the axis for histories, which covers at most an hour. It leaves out an interval at either end that
// only some nodes cover, as the sum would dip there.
func newAxis(spans []span) axis {
	var a axis
	for _, s := range spans {
		a.interval = max(a.interval, s.interval)
	}
	if a.interval < time.Second {
		return axis{}
	}
	var starts, ends []time.Time
	for _, s := range spans {
		if s.interval == a.interval { // histories with another interval can't be added up, so they are left out
			end := s.until.Round(a.interval)
			starts = append(starts, end.Add(-time.Duration(s.length-1)*a.interval))
			ends = append(ends, end)
		}
	}
	newest := slices.MaxFunc(ends, time.Time.Compare)
	// The axis ends where all histories still have data, but one that lags can't cost more than one interval.
	end := later(slices.MinFunc(ends, time.Time.Compare), newest.Add(-a.interval))
	a.start = later(slices.MinFunc(starts, time.Time.Compare), newest.Add(a.interval-time.Hour))
	a.length = max(0, int(end.Sub(a.start)/a.interval)+1)
	return a
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// index returns the sample for the interval of a history that has age intervals after it, if it is on the axis.
func (a axis) index(s span, age int) (i int, ok bool) {
	if a.length == 0 || s.interval != a.interval {
		return 0, false
	}
	i = int(s.until.Round(a.interval).Sub(a.start)/a.interval) - age
	return i, i >= 0 && i < a.length
}

// samples returns a sample of 0 for each time.
func (a axis) samples() []Sample {
	if a.length == 0 {
		return nil
	}
	all := make([]Sample, a.length)
	for i := range all {
		all[i].At = a.start.Add(time.Duration(i) * a.interval)
	}
	return all
}

// clockCorrections returns what to add to the times of the nodes whose clocks differ from the median, by name.
func clockCorrections(r *api.GetUsageResponse) map[string]time.Duration {
	var times []time.Time
	for _, n := range r.GetNodes() {
		times = append(times, n.GetTime().AsTime())
	}
	slices.SortFunc(times, time.Time.Compare)
	corrections := map[string]time.Duration{}
	for name, n := range r.GetNodes() {
		if d := times[len(times)/2].Sub(n.GetTime().AsTime()); d.Abs() > skewTolerance {
			corrections[name] = d
		}
	}
	return corrections
}
