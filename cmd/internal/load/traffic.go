package load

import (
	"math"
	"slices"
	"time"

	"orch/engine/api"
)

// TrafficHistory is the traffic of the last hour, summed over all nodes. Its series have the same times. Errors and P99
// are NaN where there were no requests.
type TrafficHistory struct {
	Requests []Sample // per second
	Errors   []Sample // percent of the requests
	P99      []Sample // seconds
	// LastMinute covers the newest samples together. It is zero if they have no requests.
	LastMinute TrafficSummary
}

// TrafficSummary is the traffic during some time, in the units of TrafficHistory.
type TrafficSummary struct{ Requests, Errors, P99 float64 }

// Traffic returns the traffic to all versions of a service, given by id. The request for r must have asked for the
// history of that service or its stack; otherwise, and if all agents are too old, there are no samples.
func Traffic(r *api.GetUsageResponse, service string) TrafficHistory {
	a, sums := sumTraffic(r, service, func(string) string { return "" })
	return trafficHistory(a, sums[""])
}

// TrafficByVersion is like Traffic, but returns a history for each version that had traffic. All have the same times.
func TrafficByVersion(r *api.GetUsageResponse, service string) map[string]TrafficHistory {
	a, sums := sumTraffic(r, service, func(version string) string { return version })
	all := make(map[string]TrafficHistory, len(sums))
	for version, s := range sums {
		all[version] = trafficHistory(a, s)
	}
	return all
}

// NodesWithoutTraffic returns the sorted names of the nodes that responded without a history of their traffic.
func NodesWithoutTraffic(r *api.GetUsageResponse) (names []string) {
	for name, n := range r.GetNodes() {
		if n.GetTraffic() == nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// trafficSum is the traffic of all nodes in one interval.
type trafficSum struct {
	requests, failures float64
	latency            [api.LatencyBuckets]uint64
}

// sumTraffic returns a sum for each time of the axis, by the group of the versions.
func sumTraffic(
	r *api.GetUsageResponse, service string, group func(version string) string,
) (axis, map[string][]trafficSum) {
	var histories []*api.TrafficHistory
	var spans []span
	corrections := clockCorrections(r)
	for name, n := range r.GetNodes() {
		if h := n.GetTraffic(); h.GetLength() > 0 {
			histories = append(histories, h)
			spans = append(spans, span{h.Until.AsTime().Add(corrections[name]), h.Interval.AsDuration(), int(h.Length)})
		}
	}
	a, sums := newAxis(spans), map[string][]trafficSum{}
	for k, h := range histories {
		for _, v := range h.Versions {
			if v.Service != service {
				continue
			}
			key := group(v.Version)
			for _, t := range v.Intervals {
				i, ok := a.index(spans[k], int(t.Age))
				if !ok {
					continue
				}
				if sums[key] == nil {
					sums[key] = make([]trafficSum, a.length)
				}
				sums[key][i].add(t)
			}
		}
	}
	return a, sums
}

func (s *trafficSum) add(t *api.TrafficInterval) {
	s.requests += float64(t.Requests)
	s.failures += float64(t.Failures)
	for i, n := range t.Latency {
		s.latency[min(uint64(t.FirstBucket)+uint64(i), api.LatencyBuckets-1)] += uint64(n)
	}
}

// trafficHistory returns the history for sums, which are nil if there was no traffic.
func trafficHistory(a axis, sums []trafficSum) TrafficHistory {
	h := TrafficHistory{Requests: a.samples(), Errors: a.samples(), P99: a.samples()}
	for i := range a.length {
		if sums == nil || sums[i].requests == 0 {
			h.Errors[i].Value, h.P99[i].Value = math.NaN(), math.NaN()
			continue
		}
		s := summarize(sums[i:i+1], a.interval)
		h.Requests[i].Value = s.Requests
		h.Errors[i].Value = s.Errors
		h.P99[i].Value = s.P99
	}
	if sums != nil {
		h.LastMinute = summarize(sums[max(0, len(sums)-int(time.Minute/a.interval)):], a.interval)
	}
	return h
}

// summarize adds up consecutive intervals. It merges their histograms, because percentiles can't be averaged.
func summarize(sums []trafficSum, interval time.Duration) TrafficSummary {
	var total trafficSum
	for _, s := range sums {
		total.requests += s.requests
		total.failures += s.failures
		for i, n := range s.latency {
			total.latency[i] += n
		}
	}
	if total.requests == 0 {
		return TrafficSummary{}
	}
	return TrafficSummary{
		Requests: total.requests / interval.Seconds() / float64(len(sums)),
		Errors:   min(100, 100*total.failures/total.requests),
		P99:      api.LatencyBound(api.LatencyBucketAt(total.latency[:], 0.99)).Seconds(),
	}
}
