package scale_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/control/scale"
	"orch/engine/state/phrase"
)

var epoch = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

// driver drives a Scaler as the leader does, and carries its decisions out at once.
type driver struct {
	scale.Scaler
	at      scale.Situation
	reading scale.Reading
	wish    scale.Wish
	isSlow  bool // the policy doesn't return
	unready int32

	now  time.Time
	last scale.Decision
	log  []string
}

// newDriver returns a service with 5 tasks out of 1 to 10, whose down_after is a minute.
func newDriver() *driver {
	return &driver{now: epoch, wish: scale.Wish{Count: 5}, at: scale.Situation{
		Service: "s/web", Count: 5, GetsRequests: true,
		Spec: &api.AutoscaleSpec{Min: 1, Max: 10, Policy: "p.star:p", DownAfter: durationpb.New(time.Minute)},
	}}
}

func (d *driver) round() {
	d.at.Ready = max(d.at.Count-d.unready, 0)
	d.Observe(d.at, d.reading, d.now)
	if d.last = (scale.Decision{}); !d.isSlow {
		wish := scale.Wish{}
		if d.at.AsksPolicy() {
			wish = d.wish
		}
		d.last = d.Decide(d.at, wish, d.now)
	}
	if c := d.last.Scale.GetChange(); c != nil {
		d.log = append(d.log, fmt.Sprintf("%s %s %d", d.now.Sub(epoch), c.Kind, c.To))
		d.at.Count = c.To
	}
	if a := d.last.Alert; a != nil {
		d.log = append(d.log, fmt.Sprintf("%s alert %t: %s", d.now.Sub(epoch), !a.Ended, a.Alert.Reason))
		d.at.HasAlert = !a.Ended
	}
	d.now = d.now.Add(api.LoadInterval)
}

// until runs the rounds before a time since the start.
func (d *driver) until(seconds int) {
	for d.now.Before(epoch.Add(time.Duration(seconds) * time.Second)) {
		d.round()
	}
}

// script has what changes, by the seconds since the start.
type script map[int]func(*driver)

func wish(n int32) func(*driver) { return func(d *driver) { d.wish = scale.Wish{Count: n} } }

func load(r scale.Reading) func(*driver) { return func(d *driver) { d.reading = r } }

func all(changes ...func(*driver)) func(*driver) {
	return func(d *driver) {
		for _, change := range changes {
			change(d)
		}
	}
}

func TestRules(t *testing.T) {
	var (
		sleeper   = func(d *driver) { d.at.Spec.Min, d.at.Spec.SleepAfter = 0, durationpb.New(100*time.Second) }
		worker    = func(d *driver) { d.at.Spec.Min, d.at.GetsRequests = 0, false }
		database  = all(worker, func(d *driver) { d.at.IsDependency, d.at.Spec.Policy, d.at.Count = true, "", 1 })
		fails     = func(d *driver) { d.wish = scale.Wish{Failed: true, Reason: "oops"} }
		demands   = func(d *driver) { d.wish = scale.Wish{Count: 5, KeepsAwake: true} }
		releasing = func(d *driver) { d.at.WhyNotDown = "a rollout" }
		released  = func(d *driver) { d.at.WhyNotDown = "" }
		pinned    = func(d *driver) { d.at.IsPinned = true }
		sick      = func(d *driver) { d.unready = 1 }
		slow      = func(d *driver) { d.isSlow = true }
		quick     = func(d *driver) { d.isSlow = false }
		silent    = load(scale.Reading{SilentNode: "n2"})
		request   = load(scale.Reading{Requests: 0.5})
		quiet     = load(scale.Reading{})
	)
	for name, c := range map[string]struct {
		script script
		want   []string
		held   string // at the end, after 20 minutes
	}{
		"up at once":    {script{0: wish(8)}, []string{"0s policy 8"}, ""},
		"up to max":     {script{0: wish(99)}, []string{"0s policy 10"}, ""},
		"down to min":   {script{100: wish(0)}, []string{"2m40s policy 1"}, ""},
		"down in steps": {script{100: wish(3), 130: wish(2)}, []string{"2m40s policy 3", "3m10s policy 2"}, ""},
		"a peak restarts down_after": {
			script{100: wish(2), 130: wish(5), 132: wish(2)}, []string{"3m12s policy 2"}, "",
		},
		"a new leader waits": {script{0: wish(2)}, []string{"1m10s policy 2"}, ""},
		"a new leader waits for a slow policy, too": {
			script{0: all(wish(2), slow), 20: quick}, []string{"1m10s policy 2"}, "",
		},
		"not down during a rollout": {script{100: all(wish(2), releasing)}, nil, "a rollout"},
		"up during a rollout":       {script{100: all(wish(7), releasing)}, []string{"1m40s policy 7"}, ""},
		"down_after starts after a rollout": {
			script{100: all(wish(2), releasing), 300: released}, []string{"6m0s policy 2"}, "",
		},
		"not down while a node is silent": {
			script{100: all(wish(2), silent)}, nil, "node n2 doesn't report its load",
		},
		"silence pauses down_after": {script{100: wish(2), 150: silent, 350: quiet}, []string{"6m0s policy 2"}, ""},
		"not up while tasks wait for room": {
			script{0: all(wish(8), func(d *driver) { d.at.WhyNotUp = "no room" })}, nil, "no room",
		},
		"down while tasks wait for room": {
			script{100: all(wish(2), func(d *driver) { d.at.WhyNotUp = "no room" })}, []string{"2m40s policy 2"}, "",
		},
		"a pin holds": {
			script{0: all(pinned, sleeper, wish(8)), 100: wish(1)}, nil, "an operator has pinned the count",
		},

		"a failing policy keeps the count": {
			script{100: fails, 300: wish(2)},
			[]string{"1m50s alert true: oops", "5m0s alert false: it is not failing", "6m0s policy 2"}, "",
		},
		"a short failure raises no alert": {script{100: fails, 108: wish(5), 110: fails, 118: wish(5)}, nil, ""},
		"sleep doesn't hide the alert": {
			script{0: all(sleeper, fails)}, []string{"10s alert true: oops", "1m48s sleep 0"}, "",
		},
		"a failing probe keeps it awake": {
			script{0: all(sleeper, fails, func(d *driver) { d.wish.ReadsProbeOrClock = true })},
			[]string{"10s alert true: oops"}, "",
		},
		"a demand keeps it awake for down_after, and wakes it": {
			script{0: all(sleeper, demands), 300: wish(0), 500: demands},
			[]string{"5m58s sleep 0", "8m20s wake 1", "8m22s policy 5"}, "",
		},
		"a probe of another policy wakes it for good": {
			script{0: database, 100: func(d *driver) { d.at.ProbedBy = "s/worker" }},
			[]string{"10s sleep 0", "1m40s wake 1"}, "",
		},
		"not down until an operator has left": {
			script{0: all(wish(1), func(d *driver) { d.at.HasTunnel = true }), 300: func(d *driver) {
				d.at.HasTunnel = false
			}},
			[]string{"5m0s policy 1"}, "",
		},

		"a wish that is no demand lets it sleep": {script{0: sleeper}, []string{"1m48s sleep 0"}, ""},
		"the policy can't put it to sleep": {
			script{0: all(sleeper, request, wish(0))}, []string{"1m10s policy 1"}, "",
		},
		"sleep after 15 minutes": {script{0: func(d *driver) { d.at.Spec.Min = 0 }}, []string{"15m8s sleep 0"}, ""},
		"a request delays sleep": {script{0: sleeper, 50: request, 52: quiet}, []string{"2m30s sleep 0"}, ""},
		"a request during a slow policy delays sleep": {
			script{0: sleeper, 40: slow, 50: request, 52: quiet, 60: quick}, []string{"2m30s sleep 0"}, "",
		},
		"an open stream keeps it awake":    {script{0: all(sleeper, load(scale.Reading{InFlight: 1}))}, nil, ""},
		"an unhealthy service stays awake": {script{0: all(sleeper, sick)}, nil, ""},
		"a rollout keeps it awake":         {script{0: all(sleeper, releasing)}, nil, ""},
		"it sleeps once a silent node reports no requests": {
			script{0: sleeper, 50: silent, 200: quiet}, []string{"3m20s sleep 0"}, "",
		},
		"a wake restarts sleep_after": {
			script{0: sleeper, 500: all(wish(1), func(d *driver) { d.at.Count = 1 })},
			[]string{"1m48s sleep 0", "10m0s sleep 0"}, "",
		},
		"a dependency sleeps once it isn't needed": {
			script{0: all(database, func(d *driver) { d.at.IsNeeded = true }), 100: func(d *driver) {
				d.at.IsNeeded = false
			}},
			[]string{"1m40s sleep 0"}, "",
		},

		"a worker that a backup needs keeps a task": {
			script{0: all(worker, func(d *driver) { d.at.IsNeeded = true }), 100: wish(0)},
			[]string{"2m40s policy 1"}, "",
		},
		"a worker follows its policy to 0 and back": {
			script{0: worker, 100: wish(0), 300: wish(3)}, []string{"2m40s policy 0", "5m0s policy 3"}, "",
		},
		"an unhealthy worker keeps a task": {
			script{0: all(worker, sick), 100: wish(0)}, []string{"2m40s policy 1"}, "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDriver()
			for second := 0; second < 1200; second += 2 {
				if change := c.script[second]; change != nil {
					change(d)
				}
				d.round()
			}
			require.Equal(t, c.want, d.log)
			require.Equal(t, c.held, d.last.Held)
		})
	}
}

func TestAnOperatorHoldsTheCountForAnHourAndTheLastTaskForGood(t *testing.T) {
	d := newDriver()
	d.at.Spec.Min, d.at.GetsRequests, d.at.HasTunnel, d.wish.Count = 0, false, true, 0
	d.until(600)
	require.Equal(t, "an operator is connected to one of its tasks", d.last.Held)
	d.until(3 * 3600)
	require.Equal(t, []string{"1h1m8s policy 1"}, d.log)
}

func TestADecisionExplainsItself(t *testing.T) {
	d := newDriver()
	d.at.Spec.Min, d.at.Spec.SleepAfter = 0, durationpb.New(time.Hour)
	d.reading = scale.Reading{Requests: 30, InFlight: 4, Queue: 2, CPUs: 1.5}
	d.until(100)
	require.Zero(t, d.last.SleepsAt)

	d.reading.Requests, d.wish = 90, scale.Wish{Count: 12, Reason: "busy", Values: map[string]float64{"jobs": 7}}
	d.round()
	c := d.last.Scale.Change
	require.Equal(t, []any{int32(5), int32(10), int32(12), "busy"}, []any{c.From, c.To, c.Wish, phrase.Reason(c)})
	require.Equal(t, []float64{50, 4, 2, 1.5, 7},
		[]float64{c.Load.Requests, c.Load.InFlight, c.Load.Queue, c.Load.Cpus, c.Load.Values["jobs"]})

	d.reading, d.wish = scale.Reading{}, scale.Wish{Count: 1}
	d.round()
	require.Equal(t, "the count only falls to the highest wish of the last 1m", d.last.Held)
	require.Equal(t, epoch.Add(100*time.Second+time.Hour), d.last.SleepsAt)
}

func TestHistory(t *testing.T) {
	var s scale.Scaler
	at := newDriver().at
	observe := func(second int, count int32, requests float64) {
		at.Count = count
		s.Observe(at, scale.Reading{Requests: requests}, epoch.Add(time.Duration(second)*time.Second))
	}
	observe(0, 1, 1)
	observe(6, 1, 2)
	observe(8, 0, 0)
	observe(14, 1, 9)
	early := s.History()
	want := []float32{1, 2, 2, 2, 0, 0, 0, 9} // a gap has the mean rate, except in a sleep
	require.Equal(t, want, early.Requests)
	require.Equal(t, []int32{1, 1, 1, 1, 0, 0, 0, 1}, early.Count)

	observe(100_000, 1, 3)
	require.Len(t, s.History().Requests, 1800)
	require.Len(t, s.Input(at).Load.Requests, 300)
	require.Equal(t, want, early.Requests)
}
