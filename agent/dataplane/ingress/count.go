package ingress

import (
	"math"
	"sync"
	"time"

	"orch/engine/api"
)

// Requests, and connections of protocol tcp, are counted by service and version, so that a
// rollout can judge a new version by what its clients see without any other tool.

const (
	// timeSlice is the resolution of the counts, and maxSpans how many slices are kept: five minutes
	// and the current one.
	timeSlice = 5 * time.Second
	maxSpans  = 61
)

// counters counts by service and version. The zero value is ready, and nil counts nothing; it is
// safe for concurrent use.
type counters struct {
	mu     sync.Mutex
	all    map[countKey]*history
	totals map[countKey]*total
}

// countKey identifies what is counted together.
type countKey struct {
	service, version string
	// copied selects copies of requests, and the requests that they are copies of. So two versions
	// can be compared by the same requests.
	copied bool
}

// history holds the last spans in a ring.
type history [maxSpans]span

// spanAt returns the span for a slice of time. It clears the older one that had its place in the ring.
func (h *history) spanAt(at int64) *span {
	s := &h[at%maxSpans]
	if s.at != at {
		*s = span{at: at}
	}
	return s
}

// span counts one slice of time.
type span struct {
	at                 int64 // number of the slice since 1970
	requests, failures uint32
	dropped, tooLarge  uint32 // copies that weren't sent
	abandoned          uint32 // requests whose clients gave up
	latency            [api.LatencyBuckets]uint32
}

// maxCounted is how many versions are kept. Beyond that, the one without requests for the longest time is removed.
const maxCounted = 256

// count counts a request that ended now.
func (c *counters) count(key countKey, now time.Time, took time.Duration, failed bool) {
	bucket := api.LatencyBucket(took)
	c.add(key, now, func(s *span) {
		s.requests++
		if failed {
			s.failures++
		}
		s.latency[bucket]++
		if !key.copied {
			c.total(key).count(now, bucket, took, failed)
		}
	})
}

// add calls a function with the current span of a key, while c.mu is held.
func (c *counters) add(key countKey, now time.Time, to func(*span)) {
	if c == nil || key.service == "" {
		return
	}
	at := now.Unix() / int64(timeSlice/time.Second)
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.all[key]
	if h == nil {
		h = new(history)
		if c.all == nil {
			c.all = map[countKey]*history{}
		}
		if len(c.all) >= maxCounted {
			c.evictStalest()
		}
		c.all[key] = h
	}
	to(h.spanAt(at))
}

// countIncomplete counts a failure of a request that was already counted as successful.
func (c *counters) countIncomplete(key countKey, now time.Time) {
	if c == nil {
		return
	}
	at := now.Unix() / int64(timeSlice/time.Second)
	c.mu.Lock()
	defer c.mu.Unlock()
	if h := c.all[key]; h != nil {
		h.spanAt(at).failures++
	}
	if t := c.totals[key]; t != nil { // copies have no total
		t.failures++
	}
}

// evictStalest removes the version without requests for the longest time; c.mu is held.
func (c *counters) evictStalest() {
	var stalest countKey
	oldest := int64(math.MaxInt64)
	for key, h := range c.all {
		newest := int64(0)
		for i := range h {
			newest = max(newest, h[i].at)
		}
		if newest < oldest {
			oldest, stalest = newest, key
		}
	}
	delete(c.all, stalest)
}

// sum returns the counts of a key in the window before now. It is longer or shorter by up to half a slice, as
// slices count as a whole.
func (c *counters) sum(key countKey, now time.Time, window time.Duration) *api.TrafficCount {
	from := now.Add(-window-timeSlice/2).Unix() / int64(timeSlice/time.Second)
	all := &api.TrafficCount{Latency: make([]uint64, api.LatencyBuckets)}
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.all[key]
	if h == nil {
		return all
	}
	for i := range h {
		s := &h[i]
		if s.at <= from {
			continue
		}
		all.Requests += uint64(s.requests)
		all.Failures += uint64(s.failures)
		all.Dropped += uint64(s.dropped)
		all.TooLarge += uint64(s.tooLarge)
		all.Abandoned += uint64(s.abandoned)
		for j, n := range s.latency {
			all.Latency[j] += uint64(n)
		}
	}
	return all
}

// Traffic returns the requests to one version of a service through this ingress, or the copied ones,
// in the window before now, which may be up to five minutes.
func (p *Publisher) Traffic(q *api.TrafficQuery) *api.TrafficCount {
	now := time.Now()
	count := p.counters.sum(countKey{q.Service, q.Version, q.Mirrored}, now, q.Window.AsDuration())
	if q.Version == "" {
		count.HttpPorts = p.httpPorts(q.Service)
	}
	if q.ByTask && !q.Mirrored {
		count.Tasks = p.ledger.Report(q.Service, q.Version, q.Window.AsDuration(), now)
	}
	return count
}

// httpPorts returns the ports of a service's tasks that have responded in HTTP on a tcp port.
func (p *Publisher) httpPorts(service string) (ports []uint32) {
	p.eachBackend(func(b *backend) {
		if port := b.httpPort.Load(); port != 0 && b.key(&api.Target{}).service == service {
			ports = append(ports, port)
		}
	})
	return ports
}
