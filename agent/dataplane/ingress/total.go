package ingress

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"orch/engine/api"
)

// total counts the requests to a version since this process started, without copies.
type total struct {
	newest             time.Time // of the latest request
	requests, failures uint64
	latency            [api.LatencyBuckets]uint64
	latencies          time.Duration // sum

	failed, unreached, abandoned uint64 // as in api.ServiceTraffic
	lastFailure                  string

	redirected, rejected uint64 // these too
	lastUnservedStatus   int
}

func (t *total) count(now time.Time, bucket int, took time.Duration, failed bool) {
	t.newest = now
	t.requests++
	if failed {
		t.failures++
	}
	t.latency[bucket]++
	t.latencies += took
}

// countClientFailure counts a request or connection that has failed for its client. f is the reason.
// It counts in total.failed, whereas total.failures has every failed attempt, even if a retry has then served the
// client.
func (c *counters) countClientFailure(key countKey, f *failure) {
	if c == nil || key.service == "" {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	sum := c.total(key)
	sum.newest, sum.lastFailure = time.Now(), f.Error()
	sum.failed++
	if !f.wasReached() {
		sum.unreached++
	}
}

// countAbandoned counts a request that was canceled after it had waited for a response.
func (c *counters) countAbandoned(key countKey) {
	if c == nil || key.service == "" {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total(key).abandoned++
}

// countStatus counts a task's response if it is a redirect or has a status 4xx. Neither is a failure, but a site that
// suddenly has nothing else is probably broken.
func (c *counters) countStatus(key countKey, status int) {
	isRedirect := status/100 == 3 && status != http.StatusNotModified
	isRejection := status/100 == 4
	if !isRedirect && !isRejection {
		return
	}
	if c == nil || key.service == "" {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	sum := c.total(key)
	sum.lastUnservedStatus = status
	if isRedirect {
		sum.redirected++
	} else {
		sum.rejected++
	}
}

// countWithoutTask counts a request or connection that has been held since a time, and has found no task to try. It
// belongs to no version, so it says nothing about a rollout. Without it, an outage would look like a quiet time.
func (b *backend) countWithoutTask(ctx context.Context, heldAt time.Time) {
	now := time.Now()
	waited := now.Sub(heldAt)
	hasLeftAtOnce := ctx.Err() != nil && waited < abandonedAfter
	key := b.key(&api.Target{})
	if b.counters == nil || key.service == "" || hasLeftAtOnce {
		return
	}
	b.counters.mu.Lock()
	defer b.counters.mu.Unlock()
	b.counters.total(key).count(now, api.LatencyBucket(waited), waited, true)
}

// maxTotals is how many totals are kept. They take a thirtieth of the memory of a history, so there can be more.
const maxTotals = 16 * maxCounted

// total returns the total of a version; c.mu is held.
func (c *counters) total(key countKey) *total {
	t := c.totals[key]
	if t != nil {
		return t
	}
	if c.totals == nil {
		c.totals = map[countKey]*total{}
	}
	if len(c.totals) >= maxTotals {
		oldest := slices.MinFunc(slices.Collect(maps.Keys(c.totals)), func(a, b countKey) int {
			return c.totals[a].newest.Compare(c.totals[b].newest)
		})
		delete(c.totals, oldest)
	}
	t = &total{}
	c.totals[key] = t
	return t
}

// Totals returns the requests to all services through this ingress since it was created.
func (p *Publisher) Totals() []*api.ServiceTraffic {
	c := &p.counters
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make([]*api.ServiceTraffic, 0, len(c.totals))
	for key, t := range c.totals {
		used := len(t.latency)
		for used > 0 && t.latency[used-1] == 0 { // empty buckets at the end aren't sent
			used--
		}
		all = append(all, &api.ServiceTraffic{
			Service: key.service, Version: key.version, Requests: t.requests, Failures: t.failures,
			Latency: slices.Clone(t.latency[:used]), LatencySeconds: t.latencies.Seconds(),
			Failed: t.failed, Unreached: t.unreached, Abandoned: t.abandoned, LastFailure: t.lastFailure,
			Redirected: t.redirected, Rejected: t.rejected, LastUnservedStatus: uint32(t.lastUnservedStatus),
		})
	}
	return all
}

// Troubled returns the latest requests to the services that may have an outage.
func (p *Publisher) Troubled() []*api.TaskTraffic { return p.ledger.Troubled(time.Now()) }
