package clusterapi_test

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/dispatch"
	"orch/engine/state"
)

// withDataInContainer returns a cluster whose service db has nothing mounted at the VOLUME /data of its image.
func withDataInContainer(t *testing.T) *desk {
	d := newDesk(t)
	d.publish("db:1", "/data")
	d.declare(api.PullMissing, "db:1")
	d.stack.Services[0].DiscardsImageVolumes = true
	d.apply(&api.ApplyRequest{})
	require.NoError(t, d.world.Advance(time.Minute))
	d.keeps()
	require.NoError(t, d.world.Report("s/db.1#1", func(s *api.TaskStatus) { s.ImageVolumes = []string{"/data"} }))
	return d
}

func (d *desk) newestTask() *api.Task { return state.Latest(d.View().TasksIn("s/db.1")) }

func TestOnlyAServiceWithAVolumeInItsImageGetsOneByDefault(t *testing.T) {
	d := newDesk(t)
	d.publish("db:1", "/data")
	d.publish("web:1", "/tmp")
	d.declare(api.PullMissing, "db:1", "web:1")
	d.apply(&api.ApplyRequest{})
	d.keeps("/data")
	require.False(t, d.View().Service("s/web").Spec.Task.KeepImageVolumes, "that would change its version")

	d.declare(api.PullMissing, "db:1", "web:1")
	require.False(t, d.apply(&api.ApplyRequest{}).Changed)
}

func TestANewVolumeInheritsTheDataInTheContainer(t *testing.T) {
	d := withDataInContainer(t)
	first := d.newestTask()
	d.declare(api.PullMissing, "db:1")
	require.Empty(t, d.apply(&api.ApplyRequest{}).Detached)
	require.NoError(t, d.world.Advance(time.Minute))

	d.keeps("/data")
	heir := dispatch.Assignment(d.View(), nil, d.newestTask())
	require.Equal(t, first.Id, heir.InheritsFrom)
	require.Equal(t, []string{"/data"}, heir.InheritedFolders)
}

func TestAFailedReleaseReturnsTheDataToTheContainer(t *testing.T) {
	d := withDataInContainer(t)
	d.publish("db:2", "/data")
	d.world.Break("db:2@sha256:1", "it crashes", -1, -1)
	d.declare(api.PullMissing, "db:2")
	d.stack.Services[0].Update = &api.RolloutPolicy{Parallelism: "1", OnFailure: api.OnFailureRollback}
	d.apply(&api.ApplyRequest{})
	require.NoError(t, d.world.Advance(time.Minute))

	require.Equal(t, api.OutcomeRolledBack, d.View().Release("s", 2).Outcome)
	require.Equal(t, "s/db.1#1", dispatch.Assignment(d.View(), nil, d.newestTask()).InheritsFrom)
}

func TestChangesToAWritableConfigAreKept(t *testing.T) {
	d := newDesk(t)
	deploy := func(content string, accept ...string) error {
		stack := writerOf("s", &api.VolumeSpec{Name: "v"}, 1)
		digest := fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
		stack.Configs = []*api.ConfigSpec{{Name: "c", Content: []byte(content), Digest: digest}}
		stack.Services[0].Task.Configs = []*api.FileRef{{Name: "c", Path: "/c", Digest: digest, Writable: true}}
		_, err := d.tryDeploy(stack, &api.ApplyRequest{Accept: accept})
		return err
	}
	require.NoError(t, deploy("light"))
	node := d.newestTask().NodeId
	require.NoError(t, d.world.Report("s/db.1#1", func(s *api.TaskStatus) { s.WrittenFiles = []string{"/c"} }))

	require.ErrorContains(t, deploy("dark"), "db has changed /c")
	_, err := d.ScaleService(t.Context(), connect.NewRequest(&api.ScaleServiceRequest{Service: "s/db"}))
	require.ErrorContains(t, err, "--accept empty-data")

	_, err = d.MoveVolume(t.Context(), connect.NewRequest(&api.MoveVolumeRequest{Volume: "s/v"}))
	require.ErrorContains(t, err, "s/db.1 has changed /c")

	for _, action := range []string{api.StackStop, api.StackStart} {
		_, err := d.SetStack(t.Context(), connect.NewRequest(&api.SetStackRequest{Name: "s", Action: action}))
		require.NoError(t, err)
		require.NoError(t, d.world.Advance(time.Minute))
	}
	require.Equal(t, node, d.newestTask().NodeId)
	require.Equal(t, "s/db.1#1", d.View().InheritedFiles(d.newestTask()).From.GetId())

	require.NoError(t, deploy("dark", api.RiskEmptyData))
	require.Nil(t, d.View().InheritedFiles(d.newestTask()).From)
}
