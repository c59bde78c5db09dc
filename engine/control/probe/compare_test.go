package probe_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/control/probe"
	"orch/engine/control/rollout"
	"orch/internal/testneed"
)

// served returns the traffic of n requests, of which failures failed and slow took a second, not 10 ms.
func served(n, failures, slow uint64) *api.TrafficCount {
	c := &api.TrafficCount{Requests: n, Failures: failures, Latency: make([]uint64, api.LatencyBuckets)}
	c.Latency[api.LatencyBucket(10*time.Millisecond)] = n - slow
	c.Latency[api.LatencyBucket(time.Second)] = slow
	return c
}

func compare(t *testing.T, p *api.Probe, before, after *api.TrafficCount) *api.Sample {
	t.Helper()
	p.Type = "compare"
	a := &probe.Asker{Traffic: func(
		_ context.Context, service string, previous bool, window time.Duration,
	) (*api.TrafficCount, error) {
		if service != "s/web" || window != time.Minute {
			t.Errorf("asked for %s in %s", service, window)
		}
		if previous {
			return before, nil
		}
		return after, nil
	}}
	p.Window = durationpb.New(time.Minute)
	return a.Ask(t.Context(), rollout.ProbeOf{Probe: p, Service: "s/web"})
}

func TestCompare(t *testing.T) {
	errs, p90 := map[string]float64{"error_rate": 0.01}, map[string]float64{"p90": 0.2}
	for name, c := range map[string]struct {
		margins       map[string]float64
		least         uint32
		before, after *api.TrafficCount
		ok            bool
		reason        string
	}{
		"equal": {margins: errs, before: served(10000, 100, 0), after: served(500, 5, 0), ok: true,
			reason: "not worse than the previous version: error_rate 0.01 vs 0.01, " +
				"of 500 and 10000 requests in 1m0s"},
		"both are bad": {margins: errs, before: served(10000, 5000, 0), after: served(500, 250, 0), ok: true},
		"more errors": {margins: errs, before: served(10000, 100, 0), after: served(500, 25, 0),
			reason: "worse than the previous version: error_rate 0.05 vs 0.01"},
		"chance": {margins: errs, before: served(10000, 100, 0), after: served(100, 4, 0), ok: true},
		"in the margin": {margins: map[string]float64{"error_rate": 0.1}, before: served(10000, 100, 0),
			after: served(500, 25, 0), ok: true},
		"better": {margins: errs, before: served(10000, 5000, 0), after: served(500, 0, 0), ok: true},
		"slow": {margins: p90, before: served(10000, 0, 100), after: served(500, 0, 100),
			reason: "p90 1.159 vs 0.01076 s"},
		"few are slow": {margins: p90, before: served(10000, 0, 100), after: served(500, 0, 30), ok: true},
		"slow, in the margin": {margins: map[string]float64{"p90": 200}, before: served(10000, 0, 100),
			after: served(500, 0, 100), ok: true},
		"one of two": {margins: map[string]float64{"error_rate": 0.01, "p90": 0.2}, before: served(10000, 0, 100),
			after: served(500, 0, 100), reason: "worse than the previous version: p90"},
		"too few": {margins: errs, least: 100, before: served(10000, 0, 0), after: served(99, 99, 0),
			reason: "99 requests to the new version in 1m0s are too few to compare error_rate: " +
				"at least 100 are needed"},
		"too few copies": {margins: errs, least: 100, before: served(99, 0, 0),
			after: &api.TrafficCount{Requests: 9, Dropped: 80, TooLarge: 10}, reason: "at least 100 are needed; " +
				"80 more were not copied, as too many copies were unanswered; " +
				"10 more were not copied, as their body is too large"},
		"nothing to compare with": {margins: errs, before: served(0, 0, 0), after: served(99, 99, 0),
			reason: "0 requests to the previous version"},
		"too few for p99": {margins: map[string]float64{"p99": 0}, before: served(300, 0, 0),
			after:  served(1000, 0, 0),
			reason: "300 requests to the previous version in 1m0s are too few to compare p99: at least 657 are needed"},
		"no metric": {before: served(1, 0, 0), after: served(1, 0, 0), reason: "it compares no metric"},
		"unknown metric": {margins: map[string]float64{"p42": 0}, before: served(1, 0, 0), after: served(1, 0, 0),
			reason: `no "p42"`},
	} {
		got := compare(t, &api.Probe{Margins: c.margins, Least: c.least}, c.before, c.after)
		if got.Ok != c.ok || !strings.Contains(got.Reason, c.reason) {
			t.Errorf("%s: %t, %q", name, got.Ok, got.Reason)
		}
	}
}

func TestCompareWithoutTraffic(t *testing.T) {
	ask := rollout.ProbeOf{Probe: &api.Probe{Type: "compare", Margins: map[string]float64{"p50": 0}}}
	if s := (&probe.Asker{}).Ask(t.Context(), ask); s.Ok || s.Reason != "traffic is not counted here" {
		t.Errorf("without counters: %v", s)
	}
	away := func(context.Context, string, bool, time.Duration) (*api.TrafficCount, error) {
		return nil, errors.New("node n1 is not connected")
	}
	if s := (&probe.Asker{Traffic: away}).Ask(t.Context(), ask); s.Ok || s.Reason != "node n1 is not connected" {
		t.Errorf("with a node away: %v", s)
	}
}

// TestCompareIsRarelyWrong counts verdicts on random traffic: equal versions are almost never worse than one
// another, and a much worse one is found.
func TestCompareIsRarelyWrong(t *testing.T) {
	testneed.Time(t)
	var random *rand.Rand
	serve := func(n int, failing, factor float64) *api.TrafficCount {
		c := &api.TrafficCount{Requests: uint64(n), Latency: make([]uint64, api.LatencyBuckets)}
		for range n {
			if random.Float64() < failing {
				c.Failures++
			}
			c.Latency[api.LatencyBucket(time.Duration(factor*random.ExpFloat64()*float64(50*time.Millisecond)))]++
		}
		return c
	}
	for factor, ok := range map[float64]bool{1.4: true, 2: false} { // as docs/reference/rollouts.md says
		random = rand.New(rand.NewPCG(1, 2))
		p := &api.Probe{Margins: map[string]float64{"p90": 0.25}}
		if s := compare(t, p, serve(9000, 0, 1), serve(1000, 0, factor)); s.Ok != ok {
			t.Errorf("slower by %g: %s", factor, s.Reason)
		}
	}
	const turns = 1000
	for metric, few := range map[string]int{"error_rate": 100, "p50": 100, "p90": 100, "p99": 700} {
		random = rand.New(rand.NewPCG(1, 2))
		margins := map[string]float64{metric: 0}
		wrong, missed := 0, 0
		for range turns {
			before := serve(2000, 0.02, 1)
			if s := compare(t, &api.Probe{Margins: margins}, before, serve(few, 0.02, 1)); !s.Ok {
				wrong++
			}
			if s := compare(t, &api.Probe{Margins: margins}, before, serve(700, 0.10, 3)); s.Ok {
				missed++
			}
		}
		if wrong > turns/100 || missed > turns/100 {
			t.Errorf("%v: of %d verdicts on equal versions %d are wrong, and %d on a worse one",
				margins, turns, wrong, missed)
		}
	}
}
