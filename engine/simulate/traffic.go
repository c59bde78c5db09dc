package simulate

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/span"
)

// Response is how a task answers requests.
type Response struct {
	Latency time.Duration // until the first byte; 0: usualLatency
	Failed  float64       // fraction of the requests with a status of 500 or more, 0 to 1
}

const usualLatency = 10 * time.Millisecond

// meter counts the requests to a service as the ingress of all nodes would.
type meter struct {
	rate     Curve     // requests per second
	started  time.Time // time 0 of the curve
	sections []section
}

// section is a time in which the requests were spread in the same way. It ends where the
// next one starts.
type section struct {
	from  time.Time
	flows []flow
}

// flow are the requests to some tasks of a version.
type flow struct {
	version string
	share   float64 // of all requests to the service
	Response
}

// flows returns how the requests to a service are spread: over its serving tasks alike,
// or, where a rollout steers them, by its percentage for the new version.
func flows(v state.View, svc *api.Service, fate func(*api.Task) Fate) []flow {
	r := v.Rollout(svc.RolloutId)
	split := state.TrafficOf(r)
	percent, steered := split.New, split.Steered
	var groups [2][]*api.Task // the new version last
	for _, t := range v.TasksOf(svc.Id) {
		if !state.Serving(t) || v.Node(t.NodeId).GetStatus() != api.NodeUp {
			continue
		}
		group := 0
		if steered && t.Version == r.ToVersion {
			group = 1
		}
		groups[group] = append(groups[group], t)
	}
	share := [2]float64{1 - float64(percent)/100, float64(percent) / 100}
	if len(groups[0]) == 0 || len(groups[1]) == 0 { // one version alone gets all
		share = [2]float64{1, 1}
	}
	var all []flow
	for i, tasks := range groups {
		for _, t := range tasks {
			part := flow{t.Version, share[i] / float64(len(tasks)), fate(t).Response}
			same := func(f flow) bool { return f.version == part.version && f.Response == part.Response }
			if n := slices.IndexFunc(all, same); n >= 0 {
				all[n].share += part.share
			} else if part.share > 0 {
				all = append(all, part)
			}
		}
	}
	return all
}

// note starts a section if the requests are spread in another way from now on.
func (m *meter) note(now time.Time, flows []flow) {
	if n := len(m.sections); n == 0 || !slices.Equal(m.sections[n-1].flows, flows) {
		m.sections = append(m.sections, section{now, flows})
	}
}

// count returns the requests to a version from one time to another.
func (m *meter) count(version string, from, to time.Time) *api.TrafficCount {
	sum := &api.TrafficCount{Latency: make([]uint64, api.LatencyBuckets)}
	first := sort.Search(len(m.sections), func(i int) bool { return m.sections[i].from.After(from) })
	for i := max(first-1, 0); i < len(m.sections); i++ {
		s := m.sections[i]
		start, end := span.Later(s.from, from), to
		if i+1 < len(m.sections) && m.sections[i+1].from.Before(end) {
			end = m.sections[i+1].from
		}
		if !start.Before(end) {
			continue
		}
		for _, f := range s.flows {
			if f.version != version {
				continue
			}
			n := math.Round(f.share * m.rate.sum(start.Sub(m.started), end.Sub(m.started)))
			latency := cmp.Or(f.Latency, usualLatency)
			sum.Requests += uint64(n)
			sum.Failures += uint64(math.Round(n * f.Failed))
			sum.Latency[api.LatencyBucket(latency)] += uint64(n)
		}
	}
	return sum
}

// noteTraffic updates the meters after an entry was committed.
func (p *Play) noteTraffic(v state.View, w *World) {
	for _, svc := range v.ServicesOf(p.After.Spec.Name) {
		if m := p.meters[svc.Spec.GetName()]; m != nil {
			m.note(w.Now, flows(v, svc, w.fate))
		}
	}
}

// Measure answers a probe of traffic. It is given the requests that were counted in a window up to now: those to the
// new version, or to the one before.
type Measure func(ask rollout.ProbeOf, count func(before bool, window time.Duration) *api.TrafficCount) *api.Sample

// measured returns the sample of a probe of traffic, or nil if the Play has no load for
// its service.
func (p *Play) measured(w *World, ask rollout.ProbeOf, measure Measure) *api.Sample {
	_, name := spec.SplitServiceID(ask.Service)
	m := p.meters[name]
	if m == nil || !slices.Contains([]string{api.ProbeTraffic, api.ProbeCompare, api.ProbeCount}, ask.Probe.Type) {
		return nil
	}
	v, now := w.State.View(), w.Now
	return measure(ask, func(before bool, window time.Duration) *api.TrafficCount {
		return m.count(v.Probed(v.Service(ask.Service), before), now.Add(-window), now)
	})
}
