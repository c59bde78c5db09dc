package load

import (
	"math"
	"slices"

	"orch/engine/api"
)

// Measure is one quantity of a history of up to 30 days. Each list has a value for each step, which is NaN if the
// step wasn't recorded, or if the quantity didn't exist then, like the memory of a task while there was none.
type Measure struct {
	Means, Peaks []float64
	Mean         float64   // of the whole range, or NaN
	Limits       []float64 // by step: the most that it could have been, or NaN
}

// Peak returns the highest value of the whole range, or NaN.
func (m Measure) Peak() float64 {
	known := slices.DeleteFunc(slices.Clone(m.Peaks), math.IsNaN)
	if len(known) == 0 {
		return math.NaN()
	}
	return slices.Max(known)
}

func newMeasure(steps uint32) Measure {
	unknown := slices.Repeat([]float64{math.NaN()}, int(steps))
	return Measure{Means: unknown, Peaks: slices.Clone(unknown), Limits: slices.Clone(unknown), Mean: math.NaN()}
}

func (m Measure) set(step uint32, mean, peak float64) {
	if int(step) < len(m.Means) {
		m.Means[step] = mean
		// The peak of requests is that of a single node, so the mean of several nodes may be higher.
		m.Peaks[step] = max(mean, peak)
	}
}

// setLimit sets the limit of a step, unless it is 0.
func (m Measure) setLimit(step uint32, limit float64) {
	if int(step) < len(m.Limits) && limit > 0 {
		m.Limits[step] = limit
	}
}

// ServiceMeasures are the quantities in the history of a service.
type ServiceMeasures struct {
	CPUs, Memory       Measure // of one task
	Tasks              Measure
	Requests, Failures Measure // per second; their peaks are lower bounds
	Latency            Measure // the 95th percentile, in seconds
	IsPartial          []bool  // by step
}

// MeasuresOfService returns the quantities of a service in a history of so many steps.
func MeasuresOfService(h *api.ServiceHistory, steps uint32) ServiceMeasures {
	measure := func(read func(*api.ServicePoint) (mean, peak float64)) Measure {
		m := newMeasure(steps)
		for _, p := range h.Points {
			mean, peak := read(p)
			m.set(p.Step, mean, peak)
		}
		if h.Total != nil {
			m.Mean, _ = read(h.Total)
		}
		return m
	}
	all := ServiceMeasures{
		CPUs: measure(func(p *api.ServicePoint) (mean, peak float64) {
			return knownIf(p.Tasks > 0, float64(p.TaskCpus)), float64(p.TaskCpusPeak)
		}),
		Memory: measure(func(p *api.ServicePoint) (mean, peak float64) {
			return knownIf(p.Tasks > 0, float64(p.TaskMemory)), float64(p.TaskMemoryPeak)
		}),
		Tasks: measure(func(p *api.ServicePoint) (mean, peak float64) { return float64(p.Tasks), 0 }),
		Requests: measure(func(p *api.ServicePoint) (mean, peak float64) {
			return float64(p.RequestsPerSecond), float64(p.NodeRequestsPeak)
		}),
		Failures: measure(func(p *api.ServicePoint) (mean, peak float64) {
			return float64(p.FailuresPerSecond), float64(p.NodeFailuresPeak)
		}),
		Latency: measure(func(p *api.ServicePoint) (mean, peak float64) {
			return knownIf(p.LatencyP95Seconds > 0, float64(p.LatencyP95Seconds)), float64(p.LatencyPeakSeconds)
		}),
		IsPartial: make([]bool, steps),
	}
	for _, p := range h.Points {
		all.Memory.setLimit(p.Step, float64(p.TaskMemoryLimit))
		if p.Step < steps {
			all.IsPartial[p.Step] = p.Partial
		}
	}
	return all
}

func knownIf(isKnown bool, value float64) float64 {
	if !isKnown {
		return math.NaN()
	}
	return value
}
