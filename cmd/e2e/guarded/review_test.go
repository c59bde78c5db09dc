package guarded

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/dataplane/ledger"
	"orch/agent/symptom"
	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/testneed"
	"orch/internal/testseed"
	"orch/internal/traffic"
)

func TestAnOutageOfBothVersionsIsExcusedUntilItEnds(t *testing.T) {
	s := newSite(t, testseed.Rand(t), 10)
	breakHalf := func() { s.respond = failIf(func(r request) bool { return r.number%2 == 0 }) }
	s.onSwitch = breakHalf
	s.warmUp()
	require.Equal(t, api.OutcomeSucceeded, s.release().Outcome)
	s.run(3 * time.Minute)
	s.respond = nil
	s.run(time.Minute)
	require.False(t, s.isMarked())

	breakHalf()
	s.run(2 * time.Minute)
	require.True(t, s.isMarked())
}

func TestARollbackAnnouncesTheMark(t *testing.T) {
	s := newSite(t, testseed.Rand(t), 50)
	s.onSwitch = func() { everythingHangs(s) }
	s.warmUp()
	require.Equal(t, api.OutcomeRolledBack, s.release().Outcome)
	s.run(symptom.Interval)
	mark := state.RegressionOf(s.world.State.View().Release("app", 2), "web")
	require.Equal(t, "release.rolled_back", mark.GetAnnouncedBy())
}

func TestDoctorFindsOneBadReplicaOnAQuietSite(t *testing.T) {
	testneed.Time(t)
	random := testseed.Rand(t)
	most := 0
	for range *releases {
		s := newSite(t, random, 1.0/60)
		s.warmUp()
		s.release()
		s.tick = symptom.Interval
		oneReplicaFails(s)
		s.runUntil(func() bool { return s.hasAlarmed })
		require.LessOrEqual(t, s.failed, traffic.Telling*len(s.nodes))
		most = max(most, s.failed)
	}
	t.Logf("after at most %d failures", most)
}

func TestClientsThatLeaveTheirLongPollsAtOnceEarnNoMark(t *testing.T) {
	const pollTime = 25 * time.Second
	s := newSite(t, testseed.Rand(t), 10)
	leaveAt := s.world.Now.Add(24 * time.Hour)
	s.onSwitch = func() { leaveAt = s.world.Now.Add(time.Minute) }
	s.respond = func(r request) response {
		if r.number%3 > 0 || r.at.After(leaveAt) {
			return served
		}
		if left := leaveAt.Sub(r.at); left < pollTime {
			return response{ledger.Abandoned, left}
		}
		return response{ledger.Served, pollTime}
	}
	s.warmUp()
	require.Equal(t, api.OutcomeSucceeded, s.release().Outcome)
	s.runUntil(func() bool { return s.world.Now.After(leaveAt) })
	s.next = s.world.Now.Add(time.Hour)
	s.run(2 * time.Minute)
	require.False(t, s.isMarked())
}
