package usage

import (
	"slices"
	"unique"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// maxCounts is how many counts a node keeps; beyond that, it drops the oldest intervals. A count takes 48 bytes, and 16
// more for each doubling between its shortest and its longest latency.
const maxCounts = 1 << 16

// traffic is the history of the requests that the node's proxy forwarded. The zero value is ready.
type traffic struct {
	intervals [][]trafficCount                // oldest first; each has the versions that had traffic in it
	counts    int                             // in all intervals
	last      map[version]*api.ServiceTraffic // the proxy's counters at the last sample; nil: there was none
	uncounted int                             // intervals since that sample
}

type version struct{ service, hash string }

// trafficCount is the traffic to one version in one interval, as in api.TrafficInterval.
type trafficCount struct {
	version                         unique.Handle[version]
	requests, failures, firstBucket uint32
	latency                         []uint32 // never changed, so responses share it
}

// add adds a sample of the proxy's counters, which are nil if they are unavailable. If the sample doesn't end an
// interval, its requests count toward the next one. It returns the traffic that it has counted.
func (t *traffic) add(totals *api.TotalsResponse, endsInterval bool) (counted []*api.ServiceTraffic) {
	if endsInterval {
		t.intervals = append(t.intervals, nil)
		t.uncounted++
	}
	needsBaseline := t.last == nil
	if totals != nil && (endsInterval || needsBaseline) {
		counted = t.count(totals)
	}
	for len(t.intervals) > maxIntervals || t.counts > maxCounts {
		t.counts -= len(t.intervals[0])
		t.intervals = slices.Delete(t.intervals, 0, 1)
	}
	return counted
}

// count adds the traffic since the last counted sample to the intervals that have ended since, and returns it.
func (t *traffic) count(totals *api.TotalsResponse) (counted []*api.ServiceTraffic) {
	now := make(map[version]*api.ServiceTraffic, len(totals.Services))
	for _, s := range totals.Services {
		v := version{s.Service, s.Version}
		now[v] = s
		if t.last != nil { // the proxy may have run for days before the first sample
			more := increase(t.last[v], s)
			t.spread(v, more)
			counted = append(counted, more)
		}
	}
	t.last = now
	t.uncounted = 0
	return counted
}

// increase returns the failures and latencies that were counted between two samples. last may be nil.
func increase(last, now *api.ServiceTraffic) *api.ServiceTraffic {
	if now.Failures < last.GetFailures() || len(now.Latency) < len(last.GetLatency()) {
		return now // the counters were restarted
	}
	diff := &api.ServiceTraffic{
		Service: now.Service, Version: now.Version,
		Failures: now.Failures - last.GetFailures(), Latency: slices.Clone(now.Latency),
	}
	for i, n := range last.GetLatency() {
		if now.Latency[i] < n {
			return now // likewise
		}
		diff.Latency[i] -= n
	}
	return diff
}

// spread divides a version's traffic evenly among the uncounted intervals, so that missed samples cause no spike.
func (t *traffic) spread(v version, s *api.ServiceTraffic) {
	parts := uint64(t.uncounted)
	for age := range min(parts, uint64(len(t.intervals))) {
		// As differences of rounded totals, the shares add up to exactly n.
		share := func(n uint64) uint32 { return uint32(n*(age+1)/parts - n*age/parts) }
		c := shareOf(s, share)
		if c.requests == 0 && c.failures == 0 {
			continue
		}
		c.version = unique.Make(v)
		i := len(t.intervals) - 1 - int(age)
		t.intervals[i] = append(t.intervals[i], c)
		t.counts++
	}
}

// shareOf returns one interval's share of some traffic. Its histogram lacks the empty buckets at both ends.
func shareOf(s *api.ServiceTraffic, share func(total uint64) uint32) trafficCount {
	c := trafficCount{failures: share(s.Failures)}
	var latency [api.LatencyBuckets]uint32
	end := 0 // after the last bucket that isn't empty
	for i, n := range s.Latency[:min(len(s.Latency), len(latency))] {
		latency[i] = share(n)
		if latency[i] == 0 {
			continue
		}
		if end == 0 {
			c.firstBucket = uint32(i)
		}
		c.requests += latency[i]
		end = i + 1
	}
	c.latency = slices.Clone(latency[c.firstBucket:end])
	return c
}

// Traffic returns the traffic history of the services that a query selects. It returns nil if the query has no filter,
// or if no interval has ended yet.
func (r *Recorder) Traffic(q *api.UsageQuery) *api.TrafficHistory {
	r.mu.Lock()
	defer r.mu.Unlock()
	intervals := r.traffic.intervals
	hasFilter := q.Stack != "" || q.Service != ""
	if !hasFilter || len(intervals) == 0 {
		return nil
	}
	h := &api.TrafficHistory{
		Interval: durationpb.New(Interval), Until: timestamppb.New(r.last), Length: uint32(len(intervals)),
	}
	versions := map[version]*api.VersionTraffic{}
	for i, counts := range intervals {
		for _, c := range counts {
			v := c.version.Value()
			if !q.Selects(v.service) {
				continue
			}
			if versions[v] == nil {
				versions[v] = &api.VersionTraffic{Service: v.service, Version: v.hash}
				h.Versions = append(h.Versions, versions[v])
			}
			versions[v].Intervals = append(versions[v].Intervals, &api.TrafficInterval{
				Age: uint32(len(intervals) - 1 - i), Requests: c.requests, Failures: c.failures,
				FirstBucket: c.firstBucket, Latency: c.latency,
			})
		}
	}
	return h
}
