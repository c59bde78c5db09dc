package symptom

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/dataplane/ledger"
	"orch/engine/api"
)

// hangs is the outcome of a request that stays open.
const hangs ledger.Outcome = 0

// site is a service whose requests reach a Watch through a ledger.
type site struct {
	watch    Watch
	ledger   ledger.Ledger
	random   *rand.Rand
	version  string
	gap      time.Duration // between requests
	now      time.Time
	sampleAt time.Time
	tasks    int
	sent     int
	symptoms []*api.Symptom
	raised   int // how often symptoms have begun
}

func newSite(gap time.Duration) *site {
	start := time.Unix(1e9, 0)
	return &site{
		tasks: 3, random: rand.New(rand.NewPCG(1, 2)), version: "v1", gap: gap, now: start, sampleAt: start,
	}
}

func atEachRate(t *testing.T, test func(*testing.T, *site)) {
	for _, gap := range []time.Duration{time.Minute, 10 * time.Second, time.Second, time.Second / 50} {
		t.Run(gap.String(), func(t *testing.T) { test(t, newSite(gap)) })
	}
}

func (s *site) begin() ledger.Entry {
	task := ledger.Task{Service: "s/web", Version: s.version, ID: fmt.Sprintf("s/web.%d#1", s.sent%s.tasks+1)}
	s.sent++
	return s.ledger.Begin(task, s.now)
}

func (s *site) burst(n int, outcome ledger.Outcome) {
	for range n {
		entry := s.begin()
		entry.Set(outcome, "it broke", s.now)
	}
}

func (s *site) wait(d time.Duration) {
	s.now = s.now.Add(d)
	for ; s.sampleAt.Before(s.now); s.sampleAt = s.sampleAt.Add(Interval) {
		totals := &api.TotalsResponse{Troubled: s.ledger.Troubled(s.sampleAt)}
		delay := time.Duration(s.random.IntN(20)) * time.Millisecond
		found := s.watch.Next(Sample{Traffic: totals}, s.sampleAt.Add(delay))
		if len(found) > len(s.symptoms) {
			s.raised++
		}
		s.symptoms = found
	}
}

// send repeats a pattern of outcomes, at least n times and for at least 25 seconds.
func (s *site) send(n int, pattern ...ledger.Outcome) {
	for end := s.now.Add(25 * time.Second); n > 0 || s.now.Before(end); n-- {
		for _, outcome := range pattern {
			s.burst(1, outcome)
			s.wait(s.gap)
		}
	}
}

// sendRandomly sends requests at random times, of which a share has an outcome. The others are served.
func (s *site) sendRandomly(n int, share float64, outcome ledger.Outcome) {
	for range n {
		if s.random.Float64() < share {
			s.burst(1, outcome)
		} else {
			s.burst(1, ledger.Served)
		}
		s.wait(time.Duration(s.random.ExpFloat64() * float64(s.gap)))
	}
}

func TestAnOutageBeginsLastsAndEnds(t *testing.T) {
	for _, outcome := range []ledger.Outcome{ledger.Failed, ledger.Abandoned, hangs} {
		atEachRate(t, func(t *testing.T, s *site) {
			for round := 1; round <= 2; round++ { // the first must not excuse the second
				s.send(30, ledger.Served)
				s.send(10, outcome)
				s.wait(2 * Interval)
				require.Len(t, s.symptoms, 1)
				require.Empty(t, s.symptoms[0].Task)
				require.NotEmpty(t, s.symptoms[0].LastFailure)
				s.send(50, outcome)
				require.Len(t, s.symptoms, 1)
				s.send(1, ledger.Served)
				require.Empty(t, s.symptoms)
				require.Equal(t, round, s.raised)
			}
		})
	}
}

func TestTwoOfThreeFailAsInTheOldVersion(t *testing.T) {
	atEachRate(t, func(t *testing.T, s *site) {
		s.send(10, ledger.Failed)
		s.version = "v2"
		s.send(30, ledger.Failed, ledger.Failed, ledger.Served)
		require.NotEmpty(t, s.symptoms)
		require.Equal(t, "v2", s.symptoms[len(s.symptoms)-1].Version)
	})
}

func TestAPartialOutageDoesNotFlap(t *testing.T) {
	atEachRate(t, func(t *testing.T, s *site) {
		s.sendRandomly(max(300, int(time.Minute/s.gap)), 0.75, ledger.Failed)
		require.Len(t, s.symptoms, 1)
		require.LessOrEqual(t, s.raised, 2, "its first success may end it once")
		s.send(10, ledger.Served)
		require.Empty(t, s.symptoms)
	})
}

func TestTenFailuresInARow(t *testing.T) {
	for _, gap := range []time.Duration{0, time.Minute, time.Hour} {
		s := newSite(time.Minute)
		s.send(10, ledger.Failed, ledger.Served, ledger.Served, ledger.Served, ledger.Served)
		for range 10 {
			s.wait(gap)
			s.burst(1, ledger.Failed)
		}
		s.wait(gap + 3*Interval)
		require.Len(t, s.symptoms, 1, gap)
		require.Equal(t, 1, s.raised, gap)
		reported := s.symptoms[0]
		s.wait(time.Minute)
		require.Equal(t, reported.String(), s.symptoms[0].String(), "time alone doesn't change the node's facts")
		s.wait(10*gap + quietTime)
		require.Empty(t, s.symptoms, gap)
	}
}

func TestHarmlessTraffic(t *testing.T) {
	for name, send := range map[string]func(*site){
		"a broken URL": func(s *site) { s.sendRandomly(max(200, int(10*time.Minute/s.gap)), 0.2, ledger.Failed) },
		"long polls":   func(s *site) { s.sendRandomly(200, 0.3, ledger.Abandoned) },
		"half fail":    func(s *site) { s.send(50, ledger.Served, ledger.Failed) },
		"maintenance":  func(s *site) { s.send(50, ledger.Refused) },
		"bursts": func(s *site) {
			for i := range 10 {
				s.sendRandomly(int(5*time.Minute/s.gap), 0, ledger.Served)
				s.burst(5+2*i, ledger.Failed)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			atEachRate(t, func(t *testing.T, s *site) {
				send(s)
				require.Zero(t, s.raised)
			})
		})
	}
}

func TestOneReplicaTurnsBad(t *testing.T) {
	for _, outcome := range []ledger.Outcome{ledger.Failed, hangs} {
		atEachRate(t, func(t *testing.T, s *site) {
			s.send(50, ledger.Served, ledger.Served, ledger.Served)
			for range 3 {
				s.send(14, ledger.Served, outcome, ledger.Served)
				require.Len(t, s.symptoms, 1)
				require.Equal(t, "s/web.2#1", s.symptoms[0].Task)
			}
			s.send(3, ledger.Served)
			require.Empty(t, s.symptoms)
			require.Equal(t, 1, s.raised)
		})
	}
}

func TestALoneLongPollIsNoHang(t *testing.T) {
	s := newSite(15 * time.Second)
	s.tasks = 1
	s.send(3, ledger.Abandoned, ledger.Served)
	s.gap = 25 * time.Second
	s.send(320, ledger.Abandoned) // the served requests leave the record
	s.version = "v2"
	s.send(30, ledger.Abandoned)
	require.Zero(t, s.raised)

	s.gap = time.Second
	s.send(400, hangs)
	require.Equal(t, 1, s.raised)
	require.Len(t, s.symptoms, 1)
}

func TestLongPollsThatAreAnswered(t *testing.T) {
	for clients, tolerated := range map[int]int{1: 0, 30: 1} { // the very first polls of many clients look like a hang
		s := newSite(0)
		polls := make([]ledger.Entry, clients)
		for i := range 30 * clients {
			polls[i%clients].Set(ledger.Served, "", s.now)
			polls[i%clients] = s.begin()
			s.wait(time.Minute / time.Duration(clients))
		}
		require.LessOrEqual(t, s.raised, tolerated)
		require.Empty(t, s.symptoms)
	}
}

func TestAHangAmongLongPolls(t *testing.T) {
	for _, polls := range []float64{1.0 / 3, 1.0 / 2} {
		for _, gap := range []time.Duration{5 * time.Second, time.Second / 50} {
			s := newSite(gap)
			n := max(200, int(3*time.Minute/gap))
			s.sendRandomly(n, polls, ledger.Abandoned)
			s.gap = time.Duration(float64(gap) / polls) // at night, only the polls are left
			s.sendRandomly(n/2, 1, ledger.Abandoned)
			require.Empty(t, s.symptoms, "%v, %v", polls, gap)
			s.gap = gap
			s.send(n, ledger.Abandoned)
			require.Len(t, s.symptoms, 1, "%v, %v", polls, gap)
		}
	}
}

func TestLongPollsThatAreNoLongerAnswered(t *testing.T) {
	s := newSite(0)
	polls := make([]ledger.Entry, 30)
	poll := func(minutes int, outcome ledger.Outcome) {
		for i := range minutes * len(polls) {
			polls[i%len(polls)].Set(outcome, "", s.now)
			polls[i%len(polls)] = s.begin()
			s.wait(time.Minute / time.Duration(len(polls)))
		}
	}
	poll(10, ledger.Served)
	require.Empty(t, s.symptoms)
	poll(3, ledger.Abandoned)
	require.Len(t, s.symptoms, 1)
}

func TestOnlyAnUptimeMonitorIsServed(t *testing.T) {
	atEachRate(t, func(t *testing.T, s *site) {
		s.send(100, ledger.Served)
		s.send(3, ledger.Failed, ledger.Failed, ledger.Failed, ledger.Served)
		require.Len(t, s.symptoms, 1)
	})
}

func TestAStrayFailureDoesNotBringAnOutageBack(t *testing.T) {
	s := newSite(time.Minute)
	s.send(5, ledger.Failed)
	require.Len(t, s.symptoms, 1, "five are enough if it has never served")
	s.send(20, ledger.Failed)
	s.send(1, ledger.Served, ledger.Failed)
	require.Empty(t, s.symptoms)
}

func TestAGoodSecondDoesNotEndAnOutage(t *testing.T) {
	s := newSite(time.Second / 50)
	s.tasks = 1
	s.send(1, ledger.Failed)
	s.burst(50, ledger.Served)
	s.wait(time.Second)
	require.Len(t, s.symptoms, 1)
}

func TestAHangEndsAlthoughMostRequestsAreLongPolls(t *testing.T) {
	s := newSite(time.Second / 50)
	s.tasks = 1
	s.send(1, ledger.Abandoned)
	require.Len(t, s.symptoms, 1)
	s.send(1, ledger.Abandoned, ledger.Abandoned, ledger.Served)
	require.Empty(t, s.symptoms)
}

func TestMostRequestsHangOnASiteWithoutLongPolls(t *testing.T) {
	atEachRate(t, func(t *testing.T, s *site) {
		s.send(200, ledger.Served)
		s.send(20, ledger.Abandoned, ledger.Abandoned, ledger.Abandoned, ledger.Served)
		require.Len(t, s.symptoms, 1)
		s.send(30, ledger.Served)
		require.Empty(t, s.symptoms)
	})
}

func TestAllClientsLeaveTheirLongPolls(t *testing.T) {
	s := newSite(0)
	polls := make([]ledger.Entry, 20)
	for i := range 20 * len(polls) {
		polls[i%len(polls)].Set(ledger.Served, "", s.now)
		polls[i%len(polls)] = s.begin()
		s.wait(time.Second)
	}
	for i := range polls {
		polls[i].Set(ledger.Abandoned, "", s.now)
	}
	s.wait(3 * time.Minute)
	require.Empty(t, s.symptoms)
}

// Each of them has too few requests to be reported, as when a quiet site has waited for a restart of its database.
func TestShortHangsDoNotExcuseALongOne(t *testing.T) {
	const served, stalled = ledger.Served, ledger.Abandoned
	for name, short := range map[string][]ledger.Outcome{
		"unbroken":       {stalled, stalled, stalled},
		"with a success": {stalled, stalled, served, stalled, stalled},
	} {
		for _, gap := range []time.Duration{6 * time.Second, time.Minute} {
			for _, times := range []int{1, 3} {
				s := newSite(gap)
				for range times {
					s.send(15, served)
					for _, outcome := range short {
						s.burst(1, outcome)
						s.wait(gap)
					}
				}
				s.send(15, served)
				require.Zero(t, s.raised)
				s.send(12, stalled)
				require.Len(t, s.symptoms, 1, "%s, %d times, every %s", name, times, gap)
			}
		}
	}
}

func TestAnOutageLastsWhileHalfOfTheRequestsFail(t *testing.T) {
	for _, gap := range []time.Duration{time.Second / 2, time.Second / 10} {
		for seed := range uint64(5) {
			s := newSite(gap)
			s.random = rand.New(rand.NewPCG(seed, 0))
			s.send(200, ledger.Served)
			s.send(10, ledger.Failed, ledger.Failed, ledger.Failed, ledger.Served)
			s.sendRandomly(int(3*time.Minute/gap), 0.45, ledger.Failed)
			require.Len(t, s.symptoms, 1, "every %s, with seed %d", gap, seed)
			s.send(30, ledger.Served)
			require.Empty(t, s.symptoms)
			require.Equal(t, 1, s.raised)
		}
	}
}

func TestAnOutageEndsOnceAsManyRequestsFailAsUsual(t *testing.T) {
	for _, usual := range []float64{0.1, 0.4} {
		s := newSite(time.Second / 2)
		s.sendRandomly(300, usual, ledger.Failed)
		s.send(50, ledger.Failed)
		require.Len(t, s.symptoms, 1)
		s.sendRandomly(120, usual, ledger.Failed)
		require.Empty(t, s.symptoms, usual)
	}
}

// A client alternates between reads and writes, in step with the two replicas, and the database refuses the writes.
func TestFailuresThatMoveToAnotherTaskBecomeAnOutageOfTheVersion(t *testing.T) {
	s := newSite(time.Second / 2)
	s.tasks = 2
	s.send(100, ledger.Served, ledger.Served)
	s.send(30, ledger.Served, ledger.Failed)
	require.Equal(t, "s/web.2#1", s.symptoms[0].Task)
	for range 3 {
		s.burst(1, ledger.Served) // another client's request
		s.send(30, ledger.Served, ledger.Failed)
		require.Len(t, s.symptoms, 1)
		require.Empty(t, s.symptoms[0].Task)
	}
	s.send(30, ledger.Served)
	require.Empty(t, s.symptoms)
	require.Equal(t, 1, s.raised)
}
