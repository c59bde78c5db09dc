package forecast

import (
	"math"
	"slices"

	"orch/engine/api"
)

// series has a value for each step that is complete, oldest first. A step that wasn't recorded is NaN.
type series []float64

// newSeries returns the series for a range of some steps, without values. It lacks the last step, which is incomplete.
func newSeries(steps int) series { return slices.Repeat(series{math.NaN()}, steps-1) }

func hostSeries(points []*api.HostPoint, steps int, value func(*api.HostPoint) float64) series {
	s := newSeries(steps)
	for _, p := range points {
		if int(p.Step) < len(s) {
			s[p.Step] = value(p)
		}
	}
	return s
}

// between returns the values of the steps that are from `oldest` to `newest` steps old. The last step is 1 step old.
func (s series) between(oldest, newest int) series {
	return s[max(0, len(s)-oldest):max(0, len(s)-newest+1)]
}

// known returns the recorded values in ascending order.
func (s series) known() []float64 {
	values := slices.DeleteFunc(slices.Clone(s), math.IsNaN)
	slices.Sort(values)
	return values
}

// quantile returns the value that a share of the recorded ones are below, or NaN if there are none. Every comparison
// with NaN is false.
func (s series) quantile(share float64) float64 {
	values := s.known()
	if len(values) == 0 {
		return math.NaN()
	}
	return values[min(len(values)-1, int(share*float64(len(values))))]
}

func (s series) lowest() float64  { return s.quantile(0) }
func (s series) median() float64  { return s.quantile(0.5) }
func (s series) highest() float64 { return s.quantile(1) }

// rises returns, for each of the last n steps, by how much its value exceeds the one that is lag steps older.
func (s series) rises(lag, n int) series {
	all := make(series, n)
	for i := range all {
		step := len(s) - n + i
		all[i] = s[step] - s[step-lag]
	}
	return all
}
