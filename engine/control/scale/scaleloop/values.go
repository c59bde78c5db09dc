package scaleloop

import (
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/scale"
)

const (
	// reuseFor is how long the value of a probe is valid.
	reuseFor = 10 * time.Second
	// maxKeptProbes is how many probes of a service have a history. A policy may build a new one in each run.
	maxKeptProbes = 32
)

// probeValues holds the values that the probes of a service's policy had in the last hour. It is safe for concurrent
// use.
type probeValues struct {
	mu  sync.Mutex
	all []*series // in the order of their first use
}

// series has at least one value.
type series struct {
	probe  *api.Probe
	times  []time.Time
	values []float64
}

func (s *series) newest() time.Time { return s.times[len(s.times)-1] }

// sample returns the value of a probe in the round at now. It calls run unless a recent one is known.
func (v *probeValues) sample(p *api.Probe, now time.Time, run func() *api.Sample) *api.Sample {
	if value, ok := v.recent(p, now); ok {
		return &api.Sample{Ok: true, Value: &value}
	}
	result := run()
	if result != nil && result.Value != nil {
		v.add(p, *result.Value, now)
	}
	return result
}

func (v *probeValues) recent(p *api.Probe, now time.Time) (float64, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	// Rounds are a little early or late, so half an interval of slack keeps a value from lasting a round too long.
	if s := v.find(p); s != nil && now.Sub(s.newest()) < reuseFor-api.LoadInterval/2 {
		return s.values[len(s.values)-1], true
	}
	return 0, false
}

func (v *probeValues) add(p *api.Probe, value float64, now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.find(p)
	if s == nil {
		s = &series{probe: p}
		v.all = append(v.all, s)
	}
	s.times = append(s.times, now)
	s.values = append(s.values, value)
	for len(s.times) > 1 && now.Sub(s.times[1]) >= scale.Kept { // the value before the hour is valid at its start
		s.times = s.times[1:]
		s.values = s.values[1:]
	}
	if len(v.all) > maxKeptProbes {
		stalest := slices.MinFunc(v.all, func(a, b *series) int { return a.newest().Compare(b.newest()) })
		v.all = slices.DeleteFunc(v.all, func(s *series) bool { return s == stalest })
	}
}

func (v *probeValues) find(p *api.Probe) *series {
	for _, s := range v.all {
		if scale.IsSameProbe(s.probe, p) {
			return s
		}
	}
	return nil
}

// history forgets the probes that had no value in the hour that ends now, and returns a copy of the others' values.
func (v *probeValues) history(now time.Time) (all []*api.ValueHistory) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.all = slices.DeleteFunc(v.all, func(s *series) bool { return now.Sub(s.newest()) > scale.Kept })
	var probes []*api.Probe
	for _, s := range v.all {
		probes = append(probes, s.probe)
	}
	for i, key := range scale.ProbeKeys(probes) {
		h := &api.ValueHistory{Key: key, Values: slices.Clone(v.all[i].values)}
		for _, at := range v.all[i].times {
			h.Times = append(h.Times, timestamppb.New(at))
		}
		all = append(all, h)
	}
	return all
}
