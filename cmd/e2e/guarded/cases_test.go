package guarded

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/dataplane/ledger"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
	"orch/internal/testseed"
)

// standingBy returns a busy site whose new version has served well, and has just got all requests.
func standingBy(t *testing.T, strategy string) *site {
	s := newSite(t, testseed.Rand(t), 50)
	s.policy = &api.RolloutPolicy{Strategy: strategy, ParamsJson: `{"standby": "30s"}`}
	s.warmUp()
	s.deploy("v2")
	s.runUntil(func() bool { return state.IsStandingBy(s.rollout()) })
	return s
}

const guarded, blueGreen = "@orch//traffic.star:guarded", "@orch//rollout.star:blue_green"

func requireRolledBack(t *testing.T, r *api.Rollout, reason string) {
	t.Helper()
	require.Equal(t, api.OutcomeRolledBack, r.Outcome, rollout.LastWatch(r))
	require.Contains(t, r.Reason, reason)
}

func requireSucceeded(t *testing.T, r *api.Rollout, note string) {
	t.Helper()
	require.Equal(t, api.OutcomeSucceeded, r.Outcome, r.Reason)
	require.Contains(t, rollout.LastWatch(r), note)
}

func TestBrokenReleaseNeedsNoRequestsToTheOldVersion(t *testing.T) {
	s := newSite(t, testseed.Rand(t), 0.5)
	s.next = s.world.Now.Add(time.Hour)
	s.onSwitch = func() { s.next = s.world.Now.Add(time.Second) }
	everythingFails(s)
	requireRolledBack(t, s.release(), "and the old one 0 of 0")
	require.LessOrEqual(t, s.failed, 10)
}

func TestReleaseDuringAnOutageIsNotBlamedForIt(t *testing.T) {
	s := newSite(t, testseed.Rand(t), 1)
	s.respond = failIf(func(request) bool { return true })
	s.warmUp()
	requireSucceeded(t, s.release(), "untested")
}

func TestPausingHidesNoFailures(t *testing.T) {
	for _, pause := range []time.Duration{time.Minute, 20 * time.Minute} {
		s := standingBy(t, guarded)
		require.ErrorContains(t, s.world.Signal(web, api.SignalPromote), "add --full to end its standby")
		require.NoError(t, s.world.Signal(web, api.SignalPause))
		oneInTenFails(s)
		s.run(pause)
		require.EqualValues(t, 100, s.routing.New)
		require.NoError(t, s.world.Signal(web, api.SignalResume))
		requireRolledBack(t, s.finish(), "after the switch")
	}
}

func TestPausingBeforeTheSwitchTakesTheRequestsAway(t *testing.T) {
	s := newSite(t, testseed.Rand(t), 1)
	everythingFails(s)
	s.deploy("v2")
	s.runUntil(func() bool { return s.failed > 0 })
	require.NoError(t, s.world.Signal(web, api.SignalPause))
	s.run(10 * time.Minute)
	require.Equal(t, state.Traffic{Steered: true}, s.routing.Traffic)
	require.NoError(t, s.world.Signal(web, api.SignalResume))
	requireRolledBack(t, s.finish(), "the new version failed")
}

func TestSilentNodeHidesOnlyItsOwnRequests(t *testing.T) {
	s := standingBy(t, guarded)
	s.nodes[1].isSilent = true
	requireSucceeded(t, s.finish(), "requests through n2 could not be counted")

	s = standingBy(t, guarded)
	s.nodes[1].isSilent = true
	everythingFails(s)
	requireRolledBack(t, s.finish(), "in a recheck")
}

func TestVersionThatCannotBearAllRequestsIsRolledBack(t *testing.T) {
	s := standingBy(t, guarded)
	s.respond = failIf(func(r request) bool { return s.routing.New == 100 && r.number%4 == 0 })
	requireRolledBack(t, s.finish(), "keeps failing with all of them")
}

func TestRecheckSurvivesItsLeader(t *testing.T) {
	s := standingBy(t, guarded)
	s.failBetween(s.world.Now, s.world.Now.Add(time.Hour))
	s.runUntil(func() bool { return s.routing.New == 50 })
	require.NoError(t, s.world.KillLeader())
	requireSucceeded(t, s.finish(), "both have failed at the same time")
}

func TestDependencyThatStaysDownLeavesTheVersionUntested(t *testing.T) {
	s := standingBy(t, blueGreen)
	s.failBetween(s.world.Now, s.world.Now.Add(time.Hour))
	s.setDatabaseReady(false)
	requireSucceeded(t, s.finish(), "db, which it depends on, has been down")
}

func TestBlueGreenNeverSplitsTheRequests(t *testing.T) {
	for outage, want := range map[time.Duration]string{
		2 * time.Second: api.OutcomeSucceeded, time.Hour: api.OutcomeRolledBack,
	} {
		s := standingBy(t, blueGreen)
		s.run(5 * time.Second)
		s.failBetween(s.world.Now, s.world.Now.Add(outage))
		s.runUntil(func() bool {
			require.Contains(t, []uint32{0, 100}, s.routing.New)
			return s.rollout().Outcome != ""
		})
		require.Equal(t, want, s.rollout().Outcome)
	}
}

func TestHangingVersionIsRolledBackBeforeTheSwitch(t *testing.T) {
	s := newSite(t, testseed.Rand(t), 5)
	everythingHangs(s)
	s.onSwitch = func() { t.Error("it has got all requests") }
	requireRolledBack(t, s.release(), "hanging")
}

func TestSlowStartIsNoFailure(t *testing.T) {
	s := newSite(t, testseed.Rand(t), 50)
	cold := 20
	s.respond = func(r request) response {
		if !r.isNew || cold == 0 {
			return served
		}
		cold--
		return response{ledger.Served, 8 * time.Second}
	}
	requireSucceeded(t, s.release(), "failed 0 of")
}

func TestEarlierDeploymentOfAVersionDoesNotCount(t *testing.T) {
	s := newSite(t, testseed.Rand(t), 50)
	everythingFails(s)
	requireRolledBack(t, s.release(), "with 5% of the traffic")
	s.respond = nil
	s.run(2 * time.Second)
	requireSucceeded(t, s.release(), "failed 0 of")
}

// slowSite returns a site that takes some time for each response, and whose new version fails some requests.
func slowSite(t *testing.T, latency time.Duration, isFailing func(*site, request) bool, failure response) *site {
	s := newSite(t, testseed.Rand(t), 20)
	s.respond = func(r request) response {
		if r.isNew && isFailing(s, r) {
			return failure
		}
		return response{ledger.Served, latency}
	}
	s.warmUp()
	return s
}

func TestUsualLatencyIsNoOutageOfTheOldVersion(t *testing.T) {
	atFullLoad := func(s *site, r request) bool { return s.routing.New == 100 && r.number%4 == 0 }
	requireRolledBack(t, slowSite(t, 3*time.Second, atFullLoad, failed).release(), "keeps failing with all of them")
}

func TestSlowResponsesDoNotExcuseMissingOnes(t *testing.T) {
	always := func(*site, request) bool { return true }
	s := slowSite(t, 12*time.Second, always, response{ledger.Abandoned, 20 * time.Second})
	requireRolledBack(t, s.release(), "hanging")
}

func TestLongPollsAreNotCalledFailures(t *testing.T) {
	never := func(*site, request) bool { return false }
	requireSucceeded(t, slowSite(t, 25*time.Second, never, failed).release(), "the new version failed 0 of")
}

func TestDependencyExcusesNothingThatTheOldVersionServes(t *testing.T) {
	s := standingBy(t, guarded)
	s.setDatabaseReady(false)
	everythingFails(s)
	requireRolledBack(t, s.finish(), "in a recheck")
}

func TestWatchEndsWhileADependencyFlaps(t *testing.T) {
	s := standingBy(t, guarded)
	s.failBetween(s.world.Now, s.world.Now.Add(time.Hour))
	for i := range 20 {
		s.run(12 * time.Second)
		s.setDatabaseReady(i%2 == 1)
	}
	require.Equal(t, api.OutcomeSucceeded, s.rollout().Outcome)
}

func TestVersionThatCollapsesLateInEachStandbyIsRolledBack(t *testing.T) {
	s := standingBy(t, guarded)
	relievedAt := s.world.Now
	s.respond = failIf(func(r request) bool {
		if s.routing.New < 100 {
			relievedAt = r.at
		}
		return r.at.Sub(relievedAt) > 25*time.Second
	})
	requireRolledBack(t, s.finish(), "keeps failing with all of them")
}

func TestBaselineOutlastsTheProxies(t *testing.T) {
	s := standingBy(t, guarded)
	s.run(3 * time.Second)
	for _, n := range s.nodes {
		n.ledger = ledger.Ledger{} // as after an upgrade
	}
	oneInTenFails(s)
	requireRolledBack(t, s.finish(), "after the switch")
}

func TestEarlierSuccessesHideNoCollapse(t *testing.T) {
	s := newSite(t, testseed.Rand(t), 1)
	s.policy = &api.RolloutPolicy{Strategy: guarded, ParamsJson: `{"standby": "7m"}`}
	s.deploy("v2")
	s.run(6 * time.Minute)
	everythingFails(s)
	requireRolledBack(t, s.finish(), "in a recheck")
	require.Less(t, s.failed, 40)
}

func TestNodeThatWentDownIsNamed(t *testing.T) {
	s := standingBy(t, guarded)
	require.NoError(t, s.world.NodeUp(&api.Node{Id: "edge"}))
	require.NoError(t, s.world.NodeDown("edge"))
	requireSucceeded(t, s.finish(), "requests through edge could not be counted")
}

func TestLongPollsHideNoPageThatHangs(t *testing.T) {
	random := testseed.Rand(t)
	for _, rate := range []float64{2, 2, 2, 5, 50} {
		s := newSite(t, random, rate)
		s.respond = func(r request) response {
			if r.number%3 > 0 {
				return response{ledger.Served, 20 * time.Second}
			}
			if r.isNew {
				return response{ledger.Abandoned, 5 * time.Minute}
			}
			return served
		}
		s.warmUp()
		r := s.release()
		requireRolledBack(t, r, "hanging, some of which may be long polls")
		require.NotRegexp(t, "the old one [1-9]", r.Reason, "its long polls were still open")
	}
}

// That is so if the release fixes an outage, or brings the password that the database has just switched to.
func TestStepsKeepNoClientsOnAnOldVersionThatFails(t *testing.T) {
	s := newSite(t, testseed.Rand(t), 5)
	s.warmUp()
	s.respond = failIf(func(r request) bool { return !r.isNew && r.number%5 > 0 })
	s.deploy("v2")
	s.runUntil(func() bool { return state.IsStandingBy(s.rollout()) })

	var watched time.Duration
	for _, op := range s.rollout().Journal {
		if op.Kind == api.OpWatch && op.EndedAt != nil {
			watched += op.EndedAt.AsTime().Sub(op.BegunAt.AsTime())
		}
	}
	require.Less(t, watched, 30*time.Second, "each of the three steps has a patience of 15s")
	requireSucceeded(t, s.finish(), "the new version failed 0 of")
}

func TestAVersionThatHangsIsNoFixForAnOldOneThatFails(t *testing.T) {
	s := newSite(t, testseed.Rand(t), 50)
	s.warmUp()
	s.respond = func(r request) response {
		switch {
		case r.isNew:
			return response{ledger.Abandoned, 5 * time.Minute}
		case r.number%5 > 1:
			return failed
		}
		return served
	}
	s.deploy("v2")
	s.runUntil(func() bool { return state.TrafficOf(s.rollout()).New > 0 })
	first := state.TrafficOf(s.rollout()).New
	began := s.world.Now
	s.runUntil(func() bool { return state.TrafficOf(s.rollout()).New != first })
	require.Greater(t, s.world.Now.Sub(began), 10*time.Second, "no request has been answered, or has hung yet")
}
