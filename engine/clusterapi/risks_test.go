package clusterapi_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

func TestAnUnavailableRegistryIsARisk(t *testing.T) {
	d := newDesk(t)
	deploy := func(accept ...string) error {
		d.declare(api.PullMissing, "web:1")
		_, err := d.tryDeploy(d.stack, &api.ApplyRequest{Accept: accept})
		return err
	}
	d.publish("web:1")
	require.NoError(t, deploy())
	d.tags["web:1"] = &api.ImageDigest{Problem: "the registry refuses connections"}
	require.ErrorContains(t, deploy(), "--accept old-image")
	require.NoError(t, deploy(api.RiskOldImage))
	clear(d.tags)
	require.ErrorContains(t, deploy(), "--accept old-image", "a node that doesn't answer says nothing about the tag")
	d.tags["web:1"] = &api.ImageDigest{Problem: "404", Absent: true}
	require.NoError(t, deploy(), "a tag that was deleted hasn't moved")
}

func TestOnlyANewImageTakesASnapshot(t *testing.T) {
	d := newDesk(t)
	deploy := func(image, env string, vol *api.VolumeSpec, accept ...string) []string {
		d.publish(image)
		stack := writerOf("s", vol, 1)
		task := stack.Services[0].Task
		task.Image, task.Env = image, map[string]string{"A": env}
		stack.Services[0].Update = &api.RolloutPolicy{Order: api.OrderStopFirst, Parallelism: "1"}
		_, err := d.tryDeploy(stack, &api.ApplyRequest{Accept: accept})
		require.NoError(t, err)
		require.Equal(t, api.OutcomeSucceeded, d.View().ReleaseInForce("s").Outcome)
		return d.View().Rollout(d.View().Service("s/db").RolloutId).GetPolicy().GetSnapshot()
	}
	plain := func() *api.VolumeSpec { return &api.VolumeSpec{Name: "v"} }
	require.Empty(t, deploy("db:1", "1", plain()))
	require.Empty(t, deploy("db:1", "2", plain()))
	require.Equal(t, []string{"v"}, deploy("db:2", "2", plain()))
	require.Equal(t, []string{"v"}, deploy("db:3", "2", plain()))
	require.Len(t, d.View().VolumeSnapshotsOf("s"), 1, "only the newest one is kept")
	require.Empty(t, deploy("db:4", "2", plain(), api.RiskNoSnapshot))
	require.Empty(t, deploy("db:5", "2", &api.VolumeSpec{Name: "v", NoBackup: true}))
}

func TestAStackThatReturnsToItsVolumesTakesASnapshot(t *testing.T) {
	d := newDesk(t)
	d.world.JumpClock(time.Since(d.world.Now) - time.Hour) // drafts have the real time
	deploy := func(image string) {
		d.publish(image)
		stack := writerOf("s", &api.VolumeSpec{Name: "v"}, 1)
		stack.Services[0].Task.Image = image
		stack.Services[0].Update = &api.RolloutPolicy{Order: api.OrderStopFirst, Parallelism: "1"}
		_, err := d.tryDeploy(stack, &api.ApplyRequest{})
		require.NoError(t, err)
		require.Equal(t, api.OutcomeSucceeded, d.View().ReleaseInForce("s").Outcome)
	}
	deploy("db:1")
	require.NoError(t, d.world.SetStack("s", api.StackRemove))
	require.NoError(t, d.world.Advance(time.Minute))
	require.Nil(t, d.View().Stack("s"))
	deploy("db:2")
	require.Len(t, d.View().VolumeSnapshotsOf("s"), 1)
}

func TestAFormerVolumeThatCannotBeAdoptedIsARisk(t *testing.T) {
	d := newDesk(t)
	deploy := func(stack string, accept ...string) error {
		vol := &api.VolumeSpec{Name: "v", Unpinned: true, Formerly: []string{stack + "_v"}}
		_, err := d.tryDeploy(writerOf(stack, vol, 1), &api.ApplyRequest{Accept: accept})
		return err
	}
	n := proto.CloneOf(d.View().Node("b"))
	spec.Runtime(n, api.RuntimeDocker).Volumes = []string{"s_v"}
	_, err := d.Propose(t.Context(), &api.Command{Kind: &api.Command_PutNode{PutNode: n}})
	require.NoError(t, err)

	require.ErrorContains(t, deploy("s"), "wouldn't get the data in the Docker volume s_v")
	require.NoError(t, deploy("s", api.RiskEmptyData))
	require.NoError(t, deploy("s"))
	require.NoError(t, deploy("other"))
}

func TestDefaultSnapshotsSuitEveryWriter(t *testing.T) {
	for name, c := range map[string]struct {
		replicas  int32
		isStopped bool
	}{"replicas on one copy": {2, false}, "a stopped stack": {1, true}} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			deploy := func(image string) {
				d.publish(image)
				stack := writerOf("s", &api.VolumeSpec{Name: "v", Copies: api.CopiesOne}, c.replicas)
				stack.Services[0].Task.Image = image
				stack.Services[0].Update = &api.RolloutPolicy{Order: api.OrderStopFirst, Parallelism: "1"}
				_, err := d.tryDeploy(stack, &api.ApplyRequest{})
				require.NoError(t, err)
			}
			deploy("db:1")
			if c.isStopped {
				require.NoError(t, d.world.SetStack("s", api.StackStop))
			}
			deploy("db:2")
			require.Equal(t, api.OutcomeSucceeded, d.View().Release("s", 2).Outcome)
			require.Len(t, d.View().VolumeSnapshotsOf("s"), 1)
		})
	}
}
