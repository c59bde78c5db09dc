package guarded

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/dataplane/ledger"
	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/testseed"
)

const monitor = 10 * time.Second

func defaultPolicy(order string) *api.RolloutPolicy {
	return &api.RolloutPolicy{
		Strategy: spec.Automatic, Parallelism: "1", Order: order, Monitor: durationpb.New(monitor),
	}
}

// defaultSite returns a site without options, whose tasks start at once.
func defaultSite(t *testing.T, rate float64, replicas int32, order string) *site {
	s := newSite(t, testseed.Rand(t), rate)
	s.world.Fate = nil
	s.policy, s.replicas = defaultPolicy(order), replicas
	s.deploy("v1")
	s.warmUp()
	s.route()
	return s
}

// tasks returns the tasks of web that aren't being stopped.
func (s *site) tasks() []*api.Task {
	return slices.DeleteFunc(s.world.State.View().TasksOf(web), func(t *api.Task) bool { return !state.Wanted(t) })
}

func (s *site) taskIDs() (ids []string) {
	for _, t := range s.tasks() {
		ids = append(ids, t.Id)
	}
	return ids
}

func TestDefaultTakesOneMonitorPeriodAndKeepsTheOldTasksUntilThen(t *testing.T) {
	for _, replicas := range []int32{1, 3, 12} {
		s := defaultSite(t, 50, replicas, api.OrderStartFirst)
		old := s.taskIDs()
		s.deploy("v2")
		s.run(monitor - time.Second)
		require.Subset(t, s.taskIDs(), old)
		require.Len(t, s.tasks(), 2*len(old))
		r := s.finish()
		require.Equal(t, api.OutcomeSucceeded, r.Outcome, r.Reason)
		require.Equal(t, monitor, r.EndedAt.AsTime().Sub(r.CreatedAt.AsTime()))
		require.Len(t, s.tasks(), len(old))
	}
}

func TestDefaultNeedsNoClientToFindABrokenVersion(t *testing.T) {
	byReason := map[string]func(*site){"with status 500": everythingFails, "not respond": everythingHangs}
	for reason, fault := range byReason {
		for _, order := range []string{api.OrderStartFirst, api.OrderStopFirst} {
			for _, replicas := range []int32{1, 3} {
				s := defaultSite(t, 50, replicas, order)
				fault(s)
				requireRolledBack(t, s.release(), reason)
				require.Zero(t, s.failed)
			}
		}
	}
}

func TestAVersionThatFailsItsVisitIsWithheldUntilItStops(t *testing.T) {
	s := defaultSite(t, 1, 1, api.OrderStartFirst)
	stable := s.tasks()[0].Version
	s.world.Committed = func(v state.View, _ []state.Delta) error {
		for _, task := range v.TasksOf(web) {
			if task.Version != stable && state.RotationOf(task) == state.In {
				require.True(t, v.IsWithheld(task))
			}
		}
		return nil
	}
	everythingFails(s)
	requireRolledBack(t, s.release(), "with status 500")
}

func TestDefaultRollsBackWithoutRestartingATask(t *testing.T) {
	s := defaultSite(t, 5, 12, api.OrderStartFirst)
	old := s.taskIDs()
	deepPagesFail(s)
	requireRolledBack(t, s.release(), "the new version failed")
	require.LessOrEqual(t, s.failed, 10)
	require.Equal(t, old, s.taskIDs())
}

func TestDefaultComparesAVersionThatStopsFirstWithItsPast(t *testing.T) {
	s := defaultSite(t, 50, 1, api.OrderStopFirst)
	s.respond = failIf(func(r request) bool { return r.isNew && !r.isVisit && r.number%3 == 0 })
	requireRolledBack(t, s.release(), "the new version failed")
}

func TestDefaultDeploysTheFixForABrokenVersion(t *testing.T) {
	s := defaultSite(t, 5, 3, api.OrderStartFirst)
	s.respond = failIf(func(r request) bool { return !r.isNew || r.isVisit }) // the first page stays broken
	require.Equal(t, api.OutcomeSucceeded, s.release().Outcome)
}

func TestDefaultWaitsForAVersionThatSaysItIsStarting(t *testing.T) {
	s := defaultSite(t, 50, 1, api.OrderStartFirst)
	up := s.world.Now.Add(2 * time.Minute)
	s.respond = func(r request) response {
		if r.isNew && r.at.Before(up) {
			return response{outcome: ledger.Refused}
		}
		return served
	}
	r := s.release()
	require.Equal(t, api.OutcomeSucceeded, r.Outcome, r.Reason)
	require.Zero(t, s.failed)
	require.GreaterOrEqual(t, r.EndedAt.AsTime().Sub(up), monitor, "it is monitored with clients")
}

func TestDefaultSeesItsFirstTaskCrashAfterOthersHaveStarted(t *testing.T) {
	s := defaultSite(t, 5, 12, api.OrderStartFirst)
	old := s.taskIDs()
	s.deploy("v2")
	s.run(5 * time.Second)
	require.True(t, s.world.EndTask(web+".1#2", "exited with code 1"))
	requireRolledBack(t, s.finish(), "web.1 failed")
	require.Equal(t, old, s.taskIDs())
}

func TestDefaultStartsOnlyWhatMemoryAllows(t *testing.T) {
	s := defaultSite(t, 5, 12, api.OrderStartFirst)
	s.world.Fate = func(*api.Task) simulate.Fate { return simulate.Fate{Start: 2 * time.Second} }
	s.room = 4
	s.deploy("v2")
	most := 0
	s.runUntil(func() bool {
		most = max(most, len(s.tasks()))
		return s.rollout().Outcome != ""
	})
	require.Equal(t, api.OutcomeSucceeded, s.rollout().Outcome)
	require.Equal(t, 14, most)
}

func TestDefaultKeepsAFixedParallelism(t *testing.T) {
	for parallelism, batches := range map[string]time.Duration{"1": 4, "2": 2} {
		s := defaultSite(t, 5, 4, api.OrderStartFirst)
		s.policy = defaultPolicy(api.OrderStartFirst)
		s.policy.Parallelism, s.policy.FixedParallelism = parallelism, parallelism == "1"
		r := s.release()
		require.Equal(t, api.OutcomeSucceeded, r.Outcome)
		require.Equal(t, batches*monitor, r.EndedAt.AsTime().Sub(r.CreatedAt.AsTime()))
	}
}

func TestNewerReleaseStartsFromTheTasksThatATrialHasKept(t *testing.T) {
	s := defaultSite(t, 5, 3, api.OrderStartFirst)
	old := s.taskIDs()
	s.deploy("v2")
	s.run(5 * time.Second)
	s.deploy("v3")
	s.run(5 * time.Second)
	require.Subset(t, s.taskIDs(), old)
	require.Len(t, s.tasks(), 6)
	require.Equal(t, api.OutcomeSucceeded, s.finish().Outcome)
}

func TestPausedTrialLeavesTheClientsWithWhatServes(t *testing.T) {
	s := defaultSite(t, 5, 3, api.OrderStartFirst)
	s.deploy("v2")
	s.run(5 * time.Second)
	require.NoError(t, s.world.Signal(web, api.SignalPause))
	s.run(time.Minute)
	require.Equal(t, state.Traffic{Steered: true}, s.routing.Traffic)
	require.Len(t, s.routing.oldTasks, 3)
	require.NoError(t, s.world.Signal(web, api.SignalResume))
	require.Equal(t, api.OutcomeSucceeded, s.finish().Outcome)
}

func TestDefaultKeepsMinAvailableWhileItVisits(t *testing.T) {
	s := defaultSite(t, 5, 4, api.OrderStopFirst)
	s.world.Fate = func(*api.Task) simulate.Fate { return simulate.Fate{Start: 2 * time.Second} }
	s.policy = defaultPolicy(api.OrderStopFirst)
	s.policy.Parallelism, s.policy.MinAvailable = "100%", "3"
	s.deploy("v2")
	s.runUntil(func() bool {
		require.GreaterOrEqual(t, len(s.routing.oldTasks)+len(s.routing.newTasks), 3)
		return s.rollout().Outcome != ""
	})
	require.Equal(t, api.OutcomeSucceeded, s.rollout().Outcome)
}

func TestDefaultKeepsABatchWithinMaxSurge(t *testing.T) {
	s := defaultSite(t, 5, 4, api.OrderStartFirst)
	s.policy = defaultPolicy(api.OrderStartFirst)
	s.policy.Parallelism, s.policy.MaxSurge = "2", "1"
	r := s.release()
	require.Equal(t, api.OutcomeSucceeded, r.Outcome, r.Reason)
}
