package symptom

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// shape returns how many requests arrive in the sample at some time after the start of a load.
type shape func(random *rand.Rand, at time.Duration) uint64

// arriving returns the shape of requests that arrive independently, at a rate per second.
func arriving(rate func(at time.Duration) float64) shape {
	return func(random *rand.Rand, at time.Duration) (n uint64) {
		expected := rate(at) * Interval.Seconds()
		for sum := random.ExpFloat64(); sum < expected; sum += random.ExpFloat64() {
			n++
		}
		return n
	}
}

func steady(rate float64) shape { return arriving(func(time.Duration) float64 { return rate }) }

// batches returns the shape of a job that adds 10 requests a second to a rate, at the end of each period.
func batches(length, period time.Duration, rate float64) shape {
	return arriving(func(at time.Duration) float64 {
		if at%period >= period-length {
			return rate + 10
		}
		return rate
	})
}

// pageViews returns the shape of visitors whose pages each take up to 60 requests.
func pageViews(gap time.Duration) shape {
	return func(random *rand.Rand, at time.Duration) (n uint64) {
		for range steady(1/gap.Seconds())(random, at) {
			n += 1 + random.Uint64N(60)
		}
		return n
	}
}

// entrance is a node that publishes one service.
type entrance struct {
	watch     Watch
	random    *rand.Rand
	now       time.Time
	total     *api.ServiceTraffic
	addresses []string
	stopped   *api.Symptom
	raised    int
}

func newEntrance(seed uint64) *entrance {
	e := &entrance{
		random: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1e9, 0), addresses: []string{":80", ":81"},
		total: &api.ServiceTraffic{Service: "s/web", Version: "v1", Requests: 1},
	}
	e.sample()
	return e
}

func (e *entrance) sample(troubled ...*api.TaskTraffic) {
	e.now = e.now.Add(Interval)
	totals := &api.TotalsResponse{Troubled: troubled}
	if e.total.Requests > 0 {
		totals.Services = append(totals.Services, proto.CloneOf(e.total))
	}
	wasStopped := e.stopped != nil
	e.stopped = nil
	sample := Sample{Traffic: totals, Addresses: map[string][]string{"s/web": e.addresses}}
	for _, s := range e.watch.Next(sample, e.now) {
		if s.Kind == api.SymptomRequestsStopped {
			e.stopped = s
		}
	}
	if e.stopped != nil && !wasStopped {
		e.raised++
	}
}

func (e *entrance) receive(length time.Duration, load shape) {
	for at := time.Duration(0); at < length; at += Interval {
		e.total.Requests += load(e.random, at)
		e.sample()
	}
}

func TestRequestsThatStopAreNotedWithinAMinute(t *testing.T) {
	for _, c := range []struct{ usual, left float64 }{{2, 0}, {5, 0.1}, {50, 0}, {50, 2}} {
		for seed := range uint64(50) {
			e := newEntrance(seed)
			for round := 1; round <= 2; round++ { // the first fault must not excuse the second
				e.receive(4*time.Minute, steady(c.usual))
				require.Nil(t, e.stopped)
				stoppedAt := e.now
				e.receive(time.Minute, steady(c.left))
				require.NotNil(t, e.stopped, "%v with seed %d", c, seed)
				require.WithinDuration(t, stoppedAt, e.stopped.Since.AsTime(), 2*Interval)
				e.receive(2*time.Minute, steady(c.left))
				require.NotNil(t, e.stopped)
				e.receive(20*time.Second, steady(c.usual))
				require.Nil(t, e.stopped)
				require.Equal(t, round, e.raised)
			}
		}
	}
}

func TestAStopSaysWhatWasSeenAndEndsByItself(t *testing.T) {
	for left, want := range []string{
		"from about 2 a second to none", "from about 2 a second to a tenth of that or less",
	} {
		e := newEntrance(1)
		e.receive(5*time.Minute, func(*rand.Rand, time.Duration) uint64 { return 10 })
		remainder := func(*rand.Rand, time.Duration) uint64 { return uint64(left) }
		e.receive(time.Minute, remainder)
		require.Equal(t, want, e.stopped.GetText())
		reported := e.stopped.String()
		e.receive(maxStopTime-2*time.Minute, remainder)
		require.Equal(t, reported, e.stopped.String(), "time alone doesn't change the node's facts")
		e.receive(2*time.Minute, remainder)
		require.Nil(t, e.stopped)
		require.Equal(t, 1, e.raised)
	}
}

func TestHealthyLoadIsNoStop(t *testing.T) {
	const day = 24 * time.Hour
	for name, load := range map[string]shape{
		"quiet":                    steady(0.05),
		"a request now and then":   steady(0.4),
		"steady":                   steady(1),
		"a page every 4 seconds":   pageViews(4 * time.Second),
		"a page every 10 seconds":  pageViews(10 * time.Second),
		"a page every minute":      pageViews(time.Minute),
		"a burst every minute":     batches(10*time.Second, time.Minute, 0),
		"batches with pauses":      batches(2*time.Minute, 3*time.Minute, 0),
		"batches with short gaps":  batches(10*time.Minute, 10*time.Minute+30*time.Second, 0),
		"an hourly batch":          batches(10*time.Minute, time.Hour, 0),
		"a batch on top of others": batches(15*time.Minute, 3*time.Hour, 0.5),
		"day and night": arriving(func(at time.Duration) float64 {
			return max(0, 10*math.Cos(2*math.Pi*at.Hours()/24))
		}),
		"a decline within half an hour": arriving(func(at time.Duration) float64 {
			return 10 * min(1, max(0, 3-(at%(2*time.Hour)).Minutes()/30))
		}),
	} {
		for seed := range uint64(3) {
			e := newEntrance(seed)
			e.receive(day, load)
			require.Zero(t, e.raised, "%s, with seed %d", name, seed)
		}
	}
}

// Nothing tells the end of a long batch from a fault, except that it keeps happening.
func TestStopsThatRecurBecomeUsual(t *testing.T) {
	for length, period := range map[time.Duration]time.Duration{
		5 * time.Minute: 7 * time.Minute, 2 * time.Hour: 24 * time.Hour,
	} {
		e := newEntrance(1)
		e.receive(6*period, batches(length, period, 0))
		require.Equal(t, usualStops, e.raised, period)
		e.receive(stopRetention+time.Hour, steady(2))
		e.receive(time.Minute, steady(0))
		require.NotNil(t, e.stopped, "the batches are long ago")
	}
}

func TestAStopThatOrchExplainsIsNotNoted(t *testing.T) {
	for name, change := range map[string]func(*entrance){
		"the agent restarts":     func(e *entrance) { e.watch = Watch{} },
		"the proxy restarts":     func(e *entrance) { e.total.Requests = 0 },
		"the service is stopped": func(e *entrance) { e.addresses = nil },
		"a port is removed":      func(e *entrance) { e.addresses = []string{":81"} },
		"a port is changed":      func(e *entrance) { e.addresses = []string{":81", ":82"} },
	} {
		for _, delay := range []time.Duration{0, time.Minute} {
			e := newEntrance(1)
			e.receive(5*time.Minute, steady(2))
			e.receive(delay, steady(0))
			change(e)
			for range 30 {
				e.sample()
				require.Nil(t, e.stopped, name)
			}
		}
	}
}

func TestRequestsThatHangHaveNotStopped(t *testing.T) {
	e := newEntrance(1)
	e.receive(5*time.Minute, steady(2))
	for range 30 {
		e.sample(&api.TaskTraffic{Service: "s/web", Seconds: []*api.TrafficSecond{{AgeMs: 2000, Open: 10}}})
	}
	for range 30 {
		e.total.Failed += 10
		e.total.Abandoned += 10
		e.sample()
	}
	require.Zero(t, e.raised)
}
