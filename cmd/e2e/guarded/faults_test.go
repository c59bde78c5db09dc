package guarded

import (
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/dataplane/ledger"
)

// Each of these functions gives a site one fault, before its old version has served.

func failIf(isFailing func(request) bool) func(request) response {
	return func(r request) response {
		if isFailing(r) {
			return failed
		}
		return served
	}
}

func everythingFails(s *site) { s.respond = failIf(func(r request) bool { return r.isNew }) }

// deepPagesFail spares the only page that orch asks for by itself.
func deepPagesFail(s *site) {
	s.respond = failIf(func(r request) bool { return r.isNew && !r.isVisit })
}

func oneInTenFails(s *site) {
	s.respond = failIf(func(r request) bool { return r.isNew && s.random.IntN(10) == 0 })
}

// oneReplicaFails breaks any of the three new tasks, so it may be the one that only starts for the switch.
func oneReplicaFails(s *site) {
	index := s.random.IntN(3)
	s.respond = failIf(func(r request) bool {
		return index < len(s.routing.newTasks) && r.task.Id == s.routing.newTasks[index].Id
	})
}

// everythingHangs has clients that wait for five minutes, as browsers do.
func everythingHangs(s *site) {
	s.respond = func(r request) response {
		if r.isNew {
			return response{ledger.Abandoned, 5 * time.Minute}
		}
		return served
	}
}

// longPolls makes half of the requests long polls of 25 seconds. Half of their clients leave earlier.
func longPolls(s *site) {
	s.respond = func(r request) response {
		if r.isVisit {
			return served
		}
		switch s.random.IntN(4) {
		case 0:
			return response{ledger.Served, 25 * time.Second}
		case 1:
			return response{ledger.Abandoned, time.Duration(1+s.random.IntN(24)) * time.Second}
		}
		return served
	}
}

func brokenURL(s *site) { s.respond = failIf(func(request) bool { return s.random.IntN(5) == 0 }) }

// repeatingClient repeats five URLs through one node. One of them is broken.
func repeatingClient(s *site) {
	s.entrances = s.nodes[:1]
	s.respond = failIf(func(r request) bool { return r.number%5 == 0 })
}

// bursts adds 5 or 20 failed requests at once, every five minutes on average.
func bursts(s *site) {
	const rate = 1.0 / 300
	size := []int{5, 20}[s.random.IntN(2)]
	var burst func(now time.Time)
	burst = func(now time.Time) {
		for range size {
			s.send(now, func(request) response { return failed })
		}
		s.at(now.Add(s.gap(rate)), burst)
	}
	s.at(s.world.Now.Add(s.gap(rate)), burst)
}

// silentNode cuts a node off for a minute, at some time during the release. The leader never marks it as down.
func silentNode(s *site) {
	n := s.nodes[s.random.IntN(len(s.nodes))]
	s.onDeploy = func() {
		from := s.within(time.Minute)
		s.at(from, func(time.Time) { n.isSilent = true })
		s.at(from.Add(time.Minute), func(time.Time) { n.isSilent = false })
	}
}

// databaseOutage fails all requests for a minute, from some time in the standby or the trial. The database's
// health check takes 30 seconds to notice.
func databaseOutage(s *site) {
	s.onSwitch = func() {
		from := s.within(30 * time.Second)
		s.failBetween(from, from.Add(time.Minute))
		s.at(from.Add(30*time.Second), func(time.Time) { s.setDatabaseReady(false) })
		s.at(from.Add(time.Minute), func(time.Time) { s.setDatabaseReady(true) })
	}
}

func (s *site) setDatabaseReady(isReady bool) {
	require.True(s.t, s.world.SetReady(s.world.State.View().TasksOf("app/db")[0].Id, isReady))
}

// outsideOutage is like databaseOutage for a database that orch doesn't run.
func outsideOutage(s *site) {
	s.onSwitch = func() {
		from := s.within(30 * time.Second)
		s.failBetween(from, from.Add(time.Minute))
	}
}

func (s *site) failBetween(from, to time.Time) {
	s.respond = failIf(func(r request) bool { return r.at.After(from) && r.at.Before(to) })
}
