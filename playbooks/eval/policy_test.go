package eval

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/scale"
	"orch/engine/spec"
	"orch/internal/testneed"
)

// loadOf returns a load that was `before` requests per second until 6 s ago, on a Monday at 08:30 UTC.
func loadOf(before, now, queue float32) *api.ScaleInput {
	history := func(before, now float32) []float32 {
		return append(slices.Repeat([]float32{before}, 297), now, now, now)
	}
	return &api.ScaleInput{Count: 3, Ready: 2, Min: 1, Max: 30, Load: &api.LoadHistory{
		Until:    timestamppb.New(time.Date(2026, time.January, 5, 8, 30, 0, 0, time.UTC)),
		Requests: history(before, now), Queue: history(0, queue), InFlight: history(10, 20), Cpus: history(1.25, 1.25),
	}}
}

// policyOf returns a policy that returns an expression, which is on line 3.
func policyOf(result string) scale.Policy {
	return scale.Policy{
		Service: "shop/web", Spec: &api.AutoscaleSpec{Policy: "x.star:f", ParamsJson: "{}"},
		Bundle: bundleOf("x.star", map[string]string{"x.star": `load("@orch//scaling.star", "by_clock", "by_cpu", ` +
			`"by_queue", "by_requests")` + "\ndef f(s):\n    return " + result + "\n"}),
	}
}

// measured gives probes of Prometheus the value 250, and others 4.
func measured(p *api.Probe) *api.Sample {
	if p.Type == api.ProbeMetric {
		return &api.Sample{Value: proto.Float64(250)}
	}
	return &api.Sample{Value: proto.Float64(4)}
}

func TestPolicies(t *testing.T) {
	testneed.Time(t)
	const jobs = `probe.metric("http://x", "jobs")`
	runners := []rollout.Strategy{&Strategies{MaxTime: time.Minute}, newWorker(t, &Worker{MaxTime: time.Minute})}
	for result, want := range map[string]string{
		`0, str([s.service, s.count, s.ready, s.min, s.max, s.queue])`: `0: ["web", 3, 2, 1, 30, 7]`,
		`0, str([s.requests("6s"), s.requests(), s.requests("10m")])`:  "0: [200.0, 110.0, 101.0]",
		`0, str([s.in_flight(window = "2s"), s.in_flight(), s.cpu()])`: "0: [20.0, 11.0, 1.25]",
		`0, str([s.during(h) for h in ["Mon 08:30-09:00", "08:00-08:30", "09:00-10:00 Europe/Berlin"]])`: "0: " +
			"[True, False, True]",
		`math.ceil(s.value(` + jobs + `) / 100), "100 each"`: "3: 100 each",
		`s.value(` + jobs + `) + s.value(probe.exec(["n"]))`: "254: f returned 254",

		`by_cpu(s, 0.5)`:                      "3: 1.25 CPUs at 0.5 for each task",
		`by_queue(s, ` + jobs + `, 100)`:      "3: 250 jobs at 100 for each task",
		`by_clock(s, {"Sat 08:00-09:00": 5})`: "0: outside the scheduled hours",
		`by_clock(s, {"08:00-09:00": 2, "Mon 08:00-18:00": 5}, otherwise = 9)`: "5: scheduled for Mon 08:00-18:00",
		`max(by_cpu(s, 0.5), by_requests(s, 30))`:                              "7: 200 requests/s at 30 for each task",

		`None`:         "x.star:2:1: policy f returned None: every path must return a count",
		`True`:         "x.star:2:1: policy f returned True (bool): return a count",
		`"3"`:          `x.star:2:1: policy f returned "3" (string): return a count`,
		`[3, "a"]`:     "x.star:2:1: policy f returned a list: return a count",
		`2.5, "a"`:     "x.star:2:1: policy f returned 2.5 (float): a count is a whole number; round it up",
		`float("nan")`: "x.star:2:1: policy f returned nan",
		`float("inf")`: "x.star:2:1: policy f returned +inf (float): that is too large for a count; return s.max",
		`1 << 70`:      "x.star:2:1: policy f returned 1180591620717411303424 (int): that is too large",
		`-1`:           "x.star:2:1: policy f returned -1 (int): a count can't be negative",
		`1, "a", "b"`:  "x.star:2:1: policy f returned a tuple of length 3",
		`"a", 1`:       "x.star:2:1: policy f returned 1 (int) as its reason",

		`s.cpu("11m")`:                     "x.star:3:18: s.cpu: window is 11m, but a policy can look back 10m at most",
		`s.during("Monday")`:               `x.star:3:21: s.during: hours: "Monday" isn't a range of times`,
		`s.value(3)`:                       "x.star:3:20: s.value: probe must be a probe",
		`s.value(probe.compare(p90 = 1))`:  "x.star:3:20: s.value: probe.compare compares the two versions",
		`len([0 for _ in range(1 << 30)])`: "the policy took more than 25000000 steps",
	} {
		for _, run := range runners {
			w := scale.Ask(policyOf(result), awake, loadOf(100, 200, 7), run, measured)
			if w.Failed {
				assert.Contains(t, w.Reason, want, "%s in %T", result, run)
			} else {
				assert.Equal(t, want, fmt.Sprintf("%d: %s", w.Count, w.Reason), "%s in %T", result, run)
			}
		}
	}
}

// awake is the situation of a service that never sleeps.
var awake = scale.Situation{Spec: &api.AutoscaleSpec{Min: 1}, Count: 1}

// byRequests returns the policy of autoscale(requests = 70), with a bundle that has the library.
func byRequests() scale.Policy {
	return scale.Policy{
		Service: "shop/web", Spec: &api.AutoscaleSpec{Policy: spec.ByRequests, ParamsJson: `{"target":70}`},
		Bundle: newBundle("x.star", LibraryFiles()),
	}
}

func TestByRequests(t *testing.T) {
	run := &Strategies{MaxTime: time.Minute}
	for name, c := range map[string]struct {
		before, now, queue float32
		want               string
	}{
		"idle":            {0, 0, 0, "0: 0 requests/s at 70 for each task"},
		"a trickle":       {0.5, 0.5, 0, "1: 0.5 requests/s at 70 for each task"},
		"exactly full":    {140, 140, 0, "2: 140 requests/s at 70 for each task"},
		"a step up":       {100, 1000, 0, "15: 1000 requests/s at 70 for each task"},
		"a step down":     {1000, 0, 0, "13: 900 requests/s at 70 for each task"},
		"a short queue":   {412, 412, 20, "6: 412 requests/s at 70 for each task"},
		"a long queue":    {700, 700, 2800, "12: 700 requests/s at 70 for each task, and 2800 waiting"},
		"a longest queue": {700, 700, 1e6, "20: 700 requests/s at 70 for each task, and 1000000 waiting"},
	} {
		w := scale.Ask(byRequests(), awake, loadOf(c.before, c.now, c.queue), run, nil)
		assert.Equal(t, c.want, fmt.Sprintf("%d: %s", w.Count, w.Reason), name)
	}
}

func TestASlowPolicyIsCancelled(t *testing.T) {
	p := policyOf(`len([1 for _ in range(100000) if "x" * 1000000 == ""])`)
	w := scale.Ask(p, awake, loadOf(0, 0, 0), &Strategies{MaxTime: time.Nanosecond}, nil)
	assert.Contains(t, w.Reason, "the policy took longer than 1ns")
}

// A probe without bounds could never pass, so a strategy that checks one has an error.
func TestStrategiesNeedBounds(t *testing.T) {
	for _, op := range []string{"check", "analyze"} {
		f := strategyOfText(1, "def f(r):\n    r."+op+"(probe.traffic('p99'))\n")
		_, err := (&Strategies{MaxTime: time.Minute}).Next(f.q)
		assert.ErrorContains(t, err, "has no bounds: set below or above")
	}
}

// A simulated day has 43,200 calls.
func BenchmarkPolicy(b *testing.B) {
	for name, p := range map[string]scale.Policy{
		"requests": byRequests(),
		"clock":    policyOf(`by_clock(s, {"Mon-Fri 08:00-18:00 Europe/Berlin": 5})`),
		"queue":    policyOf(`by_queue(s, probe.metric("http://x", "jobs"), 100)`),
	} {
		b.Run(name, func(b *testing.B) {
			run, in := &Strategies{}, loadOf(100, 200, 7)
			b.ReportAllocs()
			for b.Loop() {
				if w := scale.Ask(p, awake, in, run, measured); w.Failed {
					require.Fail(b, w.Reason)
				}
			}
		})
	}
}
