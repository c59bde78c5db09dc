package guarded

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/state"
)

// startDownload gives a site's only task a request that never ends, and returns its id.
func (s *site) startDownload() string {
	id := s.taskIDs()[0]
	s.setInFlight(id, 1, 1)
	return id
}

// setInFlight sets how many connections a task has, and on how many of them a request is under way.
func (s *site) setInFlight(id string, connections, requests uint32) {
	s.world.Followed = func() state.NodeProgress {
		return state.NodeProgress{
			Applied: math.MaxUint64, InFlight: map[string]uint32{id: connections},
			Requests: map[string]uint32{id: requests},
		}
	}
}

func (s *site) task(id string) *api.Task { return s.world.State.View().Task(id) }

func TestReplacedTaskFinishesItsDownloadWithinALimit(t *testing.T) {
	s := defaultSite(t, 1, 1, api.OrderStartFirst)
	old := s.startDownload()
	require.Equal(t, api.OutcomeSucceeded, s.release().Outcome)
	s.run(2 * time.Second)
	require.True(t, state.IsLingering(s.task(old)), "the deployment doesn't wait for it")
	s.run(4 * time.Minute)
	require.True(t, state.Live(s.task(old)))
	s.run(time.Minute)
	require.False(t, state.Live(s.task(old)))
}

func TestAnEarlyBatchFinishesItsDownloadUnlessTheSurgeIsLimited(t *testing.T) {
	for maxSurge, lingers := range map[string]bool{"": true, "1": false} {
		s := defaultSite(t, 1, 3, api.OrderStartFirst)
		s.policy.FixedParallelism, s.policy.MaxSurge = true, maxSurge
		old := s.startDownload()
		require.Equal(t, api.OutcomeSucceeded, s.release().Outcome)
		require.Equal(t, lingers, state.IsLingering(s.task(old)))
	}
}

func TestOpenConnectionsOnlyOutlastAnUpdateBesideADownload(t *testing.T) {
	s := defaultSite(t, 1, 1, api.OrderStartFirst)
	old := s.taskIDs()[0]
	s.setInFlight(old, 2, 1)
	require.Equal(t, api.OutcomeSucceeded, s.release().Outcome)
	s.run(2 * time.Second)
	require.False(t, state.IsLingering(s.task(old)), "the deployment waits, as clients still reach the old version")
	s.run(time.Minute)
	require.True(t, state.IsLingering(s.task(old)))
	s.setInFlight(old, 2, 0)
	s.run(5 * time.Second)
	require.False(t, state.Live(s.task(old)))
}

func TestSuccessorAwaitsTheServedPortsOfItsPredecessor(t *testing.T) {
	s := defaultSite(t, 1, 1, api.OrderStartFirst)
	old := s.tasks()[0]
	require.Empty(t, old.AwaitedPorts, "nothing shows that a first version opens its port by itself")
	status := proto.CloneOf(old.Status)
	status.OpenPorts = []uint32{80, 9229}
	reports := &api.Reports{Reports: []*api.ReportStatus{{NodeId: old.NodeId, Statuses: []*api.TaskStatus{status}}}}
	s.propose(&api.Command{Kind: &api.Command_Reports{Reports: reports}})
	require.NoError(t, s.world.NodeSet(old.NodeId, &api.SetNode{Availability: api.NodeDrain}))
	v := s.world.State.View()
	plan := reconcile.Service(v, v.Service(web), state.Everywhere, s.world.Now, nil)
	require.Equal(t, []uint32{80}, plan.Changes.Create[0].AwaitedPorts)
}
