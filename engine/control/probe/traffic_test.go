package probe_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/control/probe"
	"orch/engine/control/rollout"
	"orch/internal/traffic"
)

func TestTraffic(t *testing.T) {
	count := &api.TrafficCount{Requests: 1000, Failures: 20, Latency: make([]uint64, api.LatencyBuckets)}
	count.Latency[api.LatencyBucket(10*time.Millisecond)] = 950
	count.Latency[api.LatencyBucket(time.Second)] = 50
	number := func(v float64) *float64 { return &v }
	for name, c := range map[string]struct {
		probe  *api.Probe
		count  *api.TrafficCount
		err    error
		ok     bool
		reason string
	}{
		"few errors": {probe: &api.Probe{Query: "error_rate", Below: number(0.05)}, count: count, ok: true,
			reason: "error_rate 0.02 of 1000 requests in 30s, below 0.05"},
		"many errors": {probe: &api.Probe{Query: "error_rate", Below: number(0.01)}, count: count,
			reason: "error_rate 0.02 of 1000 requests in 30s, want it below 0.01"},
		"swift": {probe: &api.Probe{Query: "p50", Below: number(0.02)}, count: count, ok: true,
			reason: "p50 0.0"},
		"slow": {probe: &api.Probe{Query: "p99", Below: number(0.5)}, count: count, reason: "p99 1."},
		"p90": {probe: &api.Probe{Query: "p90", Below: number(0.02)}, count: count, ok: true,
			reason: "p90 0.01"},
		"requests": {probe: &api.Probe{Query: "requests", Above: number(10), Window: durationpb.New(time.Minute)},
			count: count, ok: true, reason: "requests 1000 of 1000 requests in 1m0s, above 10"},
		"none": {probe: &api.Probe{Query: "requests", Above: number(10)}, count: &api.TrafficCount{},
			reason: "requests 0 of 0"},
		"too few": {probe: &api.Probe{Query: "error_rate", Below: number(1), Least: 1001}, count: count,
			reason: "1000 requests in 30s are too few to judge: at least 1001 are needed"},
		"no traffic": {probe: &api.Probe{Query: "p50", Below: number(1)}, count: &api.TrafficCount{},
			reason: "0 requests in 30s are too few to judge"},
		"a node away": {probe: &api.Probe{Query: "p50", Below: number(1)}, err: errors.New("node n1 is not connected"),
			reason: "node n1 is not connected"},
		"no bounds": {probe: &api.Probe{Query: "p50"}, count: count, reason: "it sets neither below nor above"},
		"another kind": {probe: &api.Probe{Query: "p42", Below: number(1)}, count: count,
			reason: `traffic has no "p42"`},
	} {
		c.probe.Type = "traffic"
		traffic := func(_ context.Context, service string, _ bool, _ time.Duration) (*api.TrafficCount, error) {
			if service != "s/web" {
				t.Errorf("asked of %q", service)
			}
			return c.count, c.err
		}
		a := &probe.Asker{Traffic: traffic}
		got := a.Ask(t.Context(), rollout.ProbeOf{Probe: c.probe, Service: "s/web"})
		if got.Ok != c.ok || !strings.Contains(got.Reason, c.reason) {
			t.Errorf("%s: %t, %q", name, got.Ok, got.Reason)
		}
	}
	s := (&probe.Asker{}).Ask(t.Context(), rollout.ProbeOf{
		Probe: &api.Probe{Type: "traffic", Query: "p50", Below: number(1)},
	})
	if s.Ok || s.Reason != "traffic is not counted here" {
		t.Errorf("without counters: %v", s)
	}
}

func TestCountJudgesTheSumsOfOlderProxies(t *testing.T) {
	var broken error
	a := &probe.Asker{}
	a.Requests = func(_ context.Context, q *api.TrafficQuery) ([]*api.TrafficCount, []string, error) {
		requests := uint64(q.Window.Seconds)
		if q.Version == "old" {
			return []*api.TrafficCount{{Requests: requests, Failures: 1}}, nil, broken
		}
		return []*api.TrafficCount{{Requests: requests, Failures: 2, Abandoned: 3}}, nil, nil
	}
	now := time.Unix(1e9, 0)
	count := rollout.ProbeOf{Probe: &api.Probe{Type: api.ProbeCount}, Count: &rollout.Count{
		Question:   traffic.Question{Method: traffic.WithBaseline, Since: now.Add(-10 * time.Second)},
		NewVersion: "new", OldVersion: "old", Now: now,
	}}
	x := a.Ask(t.Context(), count)
	numbers := [4]uint64{x.Requests, x.Failures, x.OldRequests, x.OldFailures}
	if x.Finding != api.FindingWorse || numbers != [4]uint64{13, 5, 300, 1} {
		t.Error(x)
	}
	broken = errors.New("no node has answered")
	check(t, a.Ask(t.Context(), count), "", false, "no node has answered")
}
