package simtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
)

func mounting(t *testing.T, s *api.StackSpec, name string, replicas int32, mounts ...string) *api.ServiceSpec {
	svc := &api.ServiceSpec{
		Name: name, Mode: api.ModeReplicated, Replicas: replicas,
		Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"},
	}
	for _, m := range mounts {
		mount(t, s, svc, m)
	}
	s.Services = append(s.Services, svc)
	return svc
}

// The slot starts on the adopted copy, although its old task may still run on one that a global service keeps.
func TestAdoptInPlaceOfACopyOnADownNode(t *testing.T) {
	r, s := newTrial(t, simulate.New()), &api.StackSpec{Name: stack}
	mounting(t, s, "db", 3, "data")
	mounting(t, s, "scan", 0, "data").Mode = api.ModeGlobal
	r.PutCopy("c", "orch_app_data", "")
	r.run(time.Minute, 0)
	_, err := r.Apply(s, "run")
	r.check(err)
	r.run(time.Minute, 0)
	r.check(r.NodeDown("a"))
	r.run(time.Minute, 0)

	choice := &api.VolumeRequest{Volume: volumeID("data"), Node: "c"}
	r.ask(func() error { return r.Act(volumeActions["adopt"], choice) })
	r.run(time.Minute, 0)
	require.Contains(t, r.Mounted(), "app/db.2#2")
	require.Equal(t, "c", r.Mounted()["app/db.2#2"][0].Copy.Host)
}

// A target that has only heard of the undelete empties the folder that the move has filled. The source still has it.
func TestUndeleteBeforeTheTargetHearsOfTheMove(t *testing.T) {
	r, s := newTrial(t, simulate.New()), &api.StackSpec{Name: stack}
	mounting(t, s, "db", 1, "data", "/srv/files")
	_, err := r.Apply(s, "run")
	r.check(err)
	r.run(time.Minute, 0)
	r.check(r.Move(simulate.Move{Volume: volumeID("data"), From: "a", To: "c"}))
	for r.State.View().CopyOn(volumeID("data"), "c") == nil {
		r.run(time.Minute, 1)
	}
	r.Disconnect("c")
	r.run(time.Hour, 0)

	r.ask(func() error { return r.Act(volumeActions["undelete"], &api.VolumeRequest{Volume: volumeID("data")}) })
	r.heal()
	r.run(time.Hour, 0)
	r.checkRunning()
	require.NotEmpty(t, r.oracle.Named("a", "/srv/files")[0].Writes)
}
