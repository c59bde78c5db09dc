package chart

import (
	"math"
	"slices"
	"time"

	"orch/cmd/internal/load"
)

// maxHeadroom is how many times higher than the peak a limit may be for the axis to grow to it. A higher one would
// flatten the curve.
const maxHeadroom = 3

// Limit is the most that the values of a chart could be at each time, such as a memory limit or the size of a disk.
type Limit struct {
	Name    string        // a noun, which the chart follows with the newest value
	Samples []load.Sample // oldest first; NaN: there was none, or it isn't known
}

// ConstantLimit returns a limit that has one value wherever some samples have any. A value of 0 stands for no limit.
func ConstantLimit(name string, value float64, beside []load.Sample) Limit {
	if value == 0 {
		return Limit{}
	}
	l := Limit{Name: name, Samples: slices.Clone(beside)}
	for i, p := range l.Samples {
		if !math.IsNaN(p.Value) {
			l.Samples[i].Value = value
		}
	}
	return l
}

// highestNearLimit returns the highest value of the limit that the axis should make room for, or 0.
func (s Spec) highestNearLimit(peak float64) (highest float64) {
	for _, p := range s.Limit.Samples {
		if s.isDrawn(p) && p.Value <= maxHeadroom*peak {
			highest = max(highest, p.Value)
		}
	}
	return highest
}

// limitLine lays out the parts of the limit that fit below top. It returns the zero value if no limit is known.
func (s Spec) limitLine(top float64) Line {
	var newest load.Sample
	visible := slices.Clone(s.Limit.Samples)
	for i, p := range s.Limit.Samples {
		if s.isDrawn(p) {
			newest = p
		}
		if p.Value > top {
			visible[i].Value = math.NaN()
		}
	}
	if newest.At.IsZero() {
		return Line{}
	}
	name := s.Limit.Name + " " + s.Unit.Format(newest.Value)
	if s.hasValuesAfter(newest.At) { // the limit was removed or is changing, so this one must not look current
		name = "earlier " + name
	}
	if newest.Value > top {
		name += ", above the chart"
	}
	return Line{Name: name, Path: s.path(Series{Samples: visible, IsStepped: true}, top)}
}

func (s Spec) hasValuesAfter(t time.Time) bool {
	isLater := func(p load.Sample) bool { return s.isDrawn(p) && p.At.After(t) }
	for _, series := range s.Series {
		if slices.ContainsFunc(series.Samples, isLater) {
			return true
		}
	}
	return false
}
