package ingress

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestCounters(t *testing.T) {
	var c counters
	now := time.Unix(1_800_000_000, 0)
	for s := range 400 { // one per second; every tenth fails
		c.count(countKey{"s/web", "v1", false}, now.Add(time.Duration(s)*time.Second), 10*time.Millisecond, s%10 == 0)
	}
	c.count(countKey{"s/web", "v2", false}, now, time.Second, false)
	end := now.Add(399 * time.Second)
	for window, want := range map[time.Duration]uint64{5 * time.Second: 5, 30 * time.Second: 30, 5 * time.Minute: 300} {
		got := c.sum(countKey{"s/web", "v1", false}, end, window)
		latency := got.Latency[api.LatencyBucket(10*time.Millisecond)]
		if got.Requests != want || got.Failures != want/10 && window > 5*time.Second || latency != want {
			t.Errorf("in %v: %d requests, %d failures", window, got.Requests, got.Failures)
		}
	}
	// A slice counts if more than half of it is in the window.
	for after, want := range map[time.Duration]uint64{2 * time.Second: 5 + 3, 3 * time.Second: 4} {
		at := now.Add(395*time.Second + after)
		var c counters
		for s := time.Duration(0); s <= 395*time.Second+after; s += time.Second {
			c.count(countKey{"s/web", "v1", false}, now.Add(s), time.Millisecond, false)
		}
		if got := c.sum(countKey{"s/web", "v1", false}, at, 5*time.Second).Requests; got != want {
			t.Errorf("%v after a slice has started: %d requests in 5 s, want %d", after, got, want)
		}
	}
	if got := c.sum(countKey{"s/web", "v2", false}, end, 5*time.Minute); got.Requests != 0 {
		t.Errorf("requests before the window count: %v", got)
	}
	none := countKey{"s/none", "v1", false}
	if got := c.sum(none, end, time.Minute); got.Requests != 0 || len(got.Latency) != api.LatencyBuckets {
		t.Errorf("an unknown service: %v", got)
	}
	for i := range 2 * maxCounted {
		c.count(countKey{"s/web", fmt.Sprint("x", i), false}, end.Add(time.Second), 0, false)
	}
	if len(c.all) > maxCounted {
		t.Errorf("%d versions are kept", len(c.all))
	}
	newest := countKey{"s/web", fmt.Sprint("x", 2*maxCounted-1), false}
	if got := c.sum(newest, end.Add(time.Second), time.Minute); got.Requests != 1 {
		t.Errorf("the newest version isn't kept: %v", got)
	}
}

func BenchmarkCount(b *testing.B) {
	var c counters
	now := time.Now()
	for b.Loop() {
		c.count(countKey{"s/web", "v1", false}, now, time.Millisecond, false)
	}
}

// Totals only rise, and have no copies. Of too many versions, those without recent requests are dropped.
func TestTotals(t *testing.T) {
	var p Publisher
	c := &p.counters
	now := time.Unix(1_800_000_000, 0)
	web := countKey{"s/web", "v1", false}
	for s := range 1000 { // longer than histories go back
		c.count(web, now.Add(time.Duration(s)*time.Second), 10*time.Millisecond, s%10 == 0)
	}
	c.countIncomplete(web, now.Add(999*time.Second))
	copies := countKey{"s/web", "v1", true}
	c.count(copies, now, time.Second, true)
	c.countIncomplete(copies, now)
	all := p.Totals()
	if len(all) != 1 {
		t.Fatalf("got %v", all)
	}
	at := api.LatencyBucket(10 * time.Millisecond)
	if s := all[0]; s.Service != "s/web" || s.Version != "v1" || s.Requests != 1000 || s.Failures != 101 ||
		len(s.Latency) != at+1 || s.Latency[at] != 1000 || s.LatencySeconds < 9.99 || s.LatencySeconds > 10.01 {
		t.Errorf("got %v", s)
	}
	for i := range maxTotals {
		c.count(countKey{"s/web", fmt.Sprint("x", i), false}, now.Add(time.Hour), 0, false)
	}
	if all = p.Totals(); len(all) != maxTotals {
		t.Errorf("%d versions are kept", len(all))
	}
	if c.totals[web] != nil {
		t.Error("the version without recent requests is kept")
	}
}

func TestRedirectsAndClientErrorsAreCounted(t *testing.T) {
	var p Publisher
	for _, status := range []int{200, 301, 304, 404, 403} {
		p.counters.countStatus(countKey{"s/web", "v1", false}, status)
	}
	total := p.Totals()[0]
	require.EqualValues(t, 1, total.Redirected)
	require.EqualValues(t, 2, total.Rejected)
	require.EqualValues(t, 403, total.LastUnservedStatus)
}
