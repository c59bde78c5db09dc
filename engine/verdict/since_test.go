package verdict_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestHealthBeginsWithAFailedCheckOrASymptom(t *testing.T) {
	for name, happens := range map[string]func(*site){
		"unready": func(s *site) { s.SetReady("shop/web.1#1", false) },
		"slow":    func(s *site) { s.SetSlow("shop/web.1#1") },
		"paused": func(s *site) {
			facts := proto.CloneOf(s.State.View().NodeNamed("a").Facts)
			facts.Symptoms = []*api.Symptom{
				{Kind: api.SymptomPaused, Service: "shop/web", Task: "shop/web.1#1", Since: timestamppb.New(s.Now)},
			}
			require.NoError(t, s.NodeSet("a", &api.SetNode{Facts: facts}))
		},
	} {
		s := newSite(t)
		s.deploy()
		start := s.Now
		s.Hold("shop/web", api.TaskState_TASK_STATE_RUNNING) // a successor doesn't become ready either
		happens(s)
		s.then(nil)
		require.Equal(t, start, s.status().Health.Since.AsTime(), name)
	}
}

func TestFailuresFromBeforeADependencyRecoveredAdviseNoRollback(t *testing.T) {
	s := newSite(t)
	s.deploy()
	s.update()
	s.SetReady("shop/db.1#1", false)
	facts := proto.CloneOf(s.State.View().NodeNamed("a").Facts)
	facts.Symptoms = []*api.Symptom{{
		Kind: api.SymptomRequestsFailing, Service: "shop/web", Version: s.status().Services[1].Version,
		Since: timestamppb.New(s.Now), LastFailureAt: timestamppb.New(s.Now),
	}}
	s.then(s.NodeSet("a", &api.SetNode{Facts: facts}))
	s.SetReady("shop/db.1#1", true)
	s.then(nil)
	require.NotContains(t, s.status().Services[1].Problems[0].Advice, "rollback")
	s.then(s.Advance(5 * time.Minute))
	require.Contains(t, s.status().Services[1].Problems[0].Advice, "rollback")
}

func TestANodeThatHasJustReturnedIsNotCalledDown(t *testing.T) {
	s := newSite(t)
	s.db.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/data"}}
	_, err := s.Apply(&api.StackSpec{
		Name: "shop", Services: []*api.ServiceSpec{s.db}, Volumes: []*api.VolumeSpec{{Name: "data"}},
	}, "run")
	s.then(err)
	s.then(s.NodeDown("b"))
	require.Contains(t, s.status().Health.Cause.Text, "is down")

	require.NoError(t, s.NodeUp(&api.Node{Id: "b"}))
	require.Contains(t, s.status().Health.Cause.Text, `node "b" has just come back`)
	s.then(nil)
	require.Equal(t, api.HealthOK, s.status().Health.State)
}
