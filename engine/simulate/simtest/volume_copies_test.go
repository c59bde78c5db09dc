package simtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/state"
)

// scaledDown returns a trial whose service has had a copy on each node, and now has fewer replicas.
func scaledDown(t *testing.T, replicas int32) *surgeTrial {
	r := newSurgeTrial(t, simulate.New(), "canary", "up:shared", 3)
	r.deploy("v1")
	r.web.Replicas = replicas
	r.deploy("v1")
	return r
}

func TestNoChoiceBetweenMissingCopies(t *testing.T) {
	r := scaledDown(t, 1)
	for _, host := range hosts {
		r.oracle.Destroy(host, "")
	}
	for _, host := range hosts {
		r.run(time.Hour, 0)
		require.Contains(t, r.idle()["app/web.1"], "`orch volume abandon app/up --node "+host)
		r.ask(func() error { return r.Act(volumeActions["abandon"], &api.VolumeRequest{Volume: "app/up", Node: host}) })
	}
	r.run(time.Hour, 0)
	r.checkRunning()
}

// A release hands a volume to another service and adds a replica, while the first task is about to create that volume.
func TestAStartingTaskKeepsItsNewCopy(t *testing.T) {
	r := newTrial(t, simulate.New())
	apply := func(first, second string, replicas int32) {
		s := &api.StackSpec{Name: stack, Services: []*api.ServiceSpec{
			{Name: "first", Replicas: 1}, {Name: "second", Replicas: replicas}, {Name: "third", Replicas: 1},
		}}
		for i, source := range []string{first, second, "more"} {
			svc := s.Services[i]
			svc.Mode, svc.Task = api.ModeReplicated, &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"}
			mount(t, s, svc, source)
		}
		_, err := r.Apply(s, "run")
		r.check(err)
		r.run(time.Second, 0)
	}
	r.DelayReports("b", true)
	r.Hold("app/second", api.TaskState_TASK_STATE_STARTING)
	apply("more", "data", 1)
	require.NotNil(t, r.State.View().CopyOn("app/data", "b"))
	r.Committed = func(v state.View, deltas []state.Delta) error {
		if state.Wanted(v.Task("app/second.1#1")) {
			require.NotNil(t, v.CopyOn("app/data", "b"))
		}
		return r.committed(v, deltas)
	}
	apply("data", "more", 2)
}
