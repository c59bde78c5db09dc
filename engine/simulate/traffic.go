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

// A strategy may ask how many requests to the new version have failed in the last minute. No single request is
// simulated to answer that. A meter records how the load was divided among the versions over time, and multiplies those
// shares by the rate in Play.Load. At 100 requests per second, one new task among four gets 1,500 in a minute.

// Response is how a task answers requests.
type Response struct {
	Latency time.Duration // until the first byte; 0: defaultLatency
	Failed  float64       // fraction of the requests with a status of 500 or more, 0 to 1
}

const defaultLatency = 10 * time.Millisecond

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
func flows(v state.View, svc *api.Service, fate func(*api.Task) Fate) (all []flow) {
	r := v.Rollout(svc.RolloutId)
	split := state.TrafficOf(r)
	var steered, others []*api.Task // steered are the tasks of the new version, if it has a percentage
	for _, t := range v.TasksOf(svc.Id) {
		if !getsRequests(v, t) || v.IsWithheld(t) {
			continue
		}
		if split.Steered && t.Version == r.ToVersion {
			steered = append(steered, t)
		} else {
			others = append(others, t)
		}
	}
	steeredShare := float64(split.New) / 100
	othersShare := 1 - steeredShare
	if len(steered) == 0 || len(others) == 0 { // one group alone gets all, as when nothing is steered
		steeredShare, othersShare = 1, 1
	}
	for _, t := range others {
		all = addFlow(all, flow{t.Version, othersShare / float64(len(others)), fate(t).Response})
	}
	for _, t := range steered {
		all = addFlow(all, flow{t.Version, steeredShare / float64(len(steered)), fate(t).Response})
	}
	return all
}

// getsRequests reports whether a task serves on a node that is up. Unlike state.ServingOnUpNode, it ignores whether
// the task is marked as unreachable.
func getsRequests(v state.View, t *api.Task) bool {
	return state.Serving(t) && v.Node(t.NodeId).GetStatus() == api.NodeUp
}

// addFlow merges the requests to one task into the flow of the same version and response, or appends them.
func addFlow(all []flow, part flow) []flow {
	for i, f := range all {
		if f.version == part.version && f.Response == part.Response {
			all[i].share += part.share
			return all
		}
	}
	if part.share > 0 {
		all = append(all, part)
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
	// Start at the section that contains from, and count the part of each section that is within the window.
	firstLater := sort.Search(len(m.sections), func(i int) bool { return m.sections[i].from.After(from) })
	for i := max(firstLater-1, 0); i < len(m.sections); i++ {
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
			latency := cmp.Or(f.Latency, defaultLatency)
			sum.Requests += uint64(n)
			sum.Failures += uint64(math.Round(n * f.Failed))
			sum.Latency[api.LatencyBucket(latency)] += uint64(n)
		}
	}
	return sum
}

// meters has a meter for each service in Play.Load, by name.
type meters map[string]*meter

// newMeters starts to count the requests in a world. started is time 0 of the curves.
func newMeters(p *Play, w *World, started time.Time) meters {
	all := meters{}
	for service, rate := range p.Load {
		all[service] = &meter{rate: rate, started: started}
	}
	// A probe's window may reach into the past, when the requests were spread as they are now.
	var sinceEver time.Time
	all.note(w, p.After.Spec.Name, sinceEver)
	return all
}

// has reports whether a service, given by id, has a meter.
func (all meters) has(service string) bool {
	_, name := spec.SplitServiceID(service)
	return all[name] != nil
}

// note records that the requests to a stack's services have been spread as they are now since a time.
func (all meters) note(w *World, stack string, since time.Time) {
	v := w.State.View()
	for _, svc := range v.ServicesOf(stack) {
		if m := all[svc.Spec.GetName()]; m != nil {
			m.note(since, flows(v, svc, w.fate))
		}
	}
}

// Measure answers a probe of traffic. It is given the requests that were counted in a window up to now: those to the
// new version, or to the one before.
type Measure func(request rollout.ProbeOf, count func(before bool, window time.Duration) *api.TrafficCount) *api.Sample

// sample answers a probe of traffic. It returns nil for other probes, and for a service without a meter.
func (all meters) sample(w *World, request rollout.ProbeOf, measure Measure) *api.Sample {
	_, name := spec.SplitServiceID(request.Service)
	m := all[name]
	if m == nil || !slices.Contains([]string{api.ProbeTraffic, api.ProbeCompare, api.ProbeCount}, request.Probe.Type) {
		return nil
	}
	v, now := w.State.View(), w.Now
	return measure(request, func(before bool, window time.Duration) *api.TrafficCount {
		version := v.Probed(v.Service(request.Service), before)
		return m.count(version, now.Add(-window), now)
	})
}
