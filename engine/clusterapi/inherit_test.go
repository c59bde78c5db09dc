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

// withWritableConfig returns a stack whose service db has a volume, and a writable config at /c.
func withWritableConfig(content string) *api.StackSpec {
	stack := writerOf("s", &api.VolumeSpec{Name: "v"}, 1)
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
	stack.Configs = []*api.ConfigSpec{{Name: "c", Content: []byte(content), Digest: digest}}
	stack.Services[0].Task.Configs = []*api.FileRef{{Name: "c", Path: "/c", Digest: digest, Writable: true}}
	return stack
}

func (d *desk) changeConfig() {
	require.NoError(d, d.world.Report(d.newestTask().Id, func(s *api.TaskStatus) { s.WrittenFiles = []string{"/c"} }))
}

func TestAnHeirWaitsForTheNodeOfItsData(t *testing.T) {
	d := withDataInContainer(t)
	first := d.newestTask()
	d.world.Disconnect(first.NodeId)
	d.declare(api.PullMissing, "db:1")
	d.apply(&api.ApplyRequest{})
	require.NoError(t, d.world.NodeDown(first.NodeId))
	require.NoError(t, d.world.Advance(10*time.Minute))
	for _, heir := range d.View().TasksIn("s/db.1") {
		require.Contains(t, []string{"", first.NodeId}, heir.NodeId, "%s would start without the data", heir.Id)
	}
}

func TestNoCommandDropsAChangedConfigUnasked(t *testing.T) {
	for name, command := range map[string]func(d *desk, accept ...string) error{
		"rollback": func(d *desk, accept ...string) error {
			r := &api.RollbackStackRequest{Stack: "s", Accept: accept}
			return errorOf(d.RollbackStack(d.Context(), connect.NewRequest(r)))
		},
		"service rollback": func(d *desk, accept ...string) error {
			r := &api.RollbackServiceRequest{Service: "s/db", Accept: accept}
			return errorOf(d.RollbackService(d.Context(), connect.NewRequest(r)))
		},
		"service rm": func(d *desk, accept ...string) error {
			r := &api.RemoveServiceRequest{Service: "s/db", Accept: accept}
			return errorOf(d.RemoveService(d.Context(), connect.NewRequest(r)))
		},
		"stack rm": func(d *desk, accept ...string) error {
			r := &api.SetStackRequest{Name: "s", Action: api.StackRemove, Accept: accept}
			return errorOf(d.SetStack(d.Context(), connect.NewRequest(r)))
		},
		"secret rotate": func(d *desk, accept ...string) error {
			r := &api.RotateSecretRequest{Name: "s/pw", Value: []byte("second"), Accept: accept}
			return errorOf(d.RotateSecret(d.Context(), connect.NewRequest(r)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			for _, content := range []string{"light", "dark"} {
				stack := withWritableConfig(content + api.SecretPlaceholder("pw", false))
				stack.Secrets = []*api.SecretSpec{{Name: "pw", Generate: 16}}
				stack.Services[0].Task.Secrets = []*api.FileRef{{Name: "pw", ValueOnly: true}}
				stack.Services = append(stack.Services, container("web"))
				_, err := d.tryDeploy(stack, &api.ApplyRequest{})
				require.NoError(t, err)
			}
			d.changeConfig()
			require.ErrorContains(t, command(d), "db has changed /c")
			require.NoError(t, command(d, api.RiskEmptyData))
		})
	}
}

func TestAReleaseFailsIfItsOldTaskChangesTheConfigMeanwhile(t *testing.T) {
	d := newDesk(t)
	declare := func(content string) {
		d.stack = withWritableConfig(content)
		d.stack.Volumes, d.stack.Services[0].Task.Mounts = nil, nil
		d.stack.Services[0].Update = &api.RolloutPolicy{
			Order: api.OrderStartFirst, Parallelism: "1", OnFailure: api.OnFailureRollback,
		}
	}
	declare("light")
	d.apply(&api.ApplyRequest{})
	require.NoError(t, d.world.Advance(time.Minute))
	old := d.newestTask()

	declare("dark")
	d.world.Hold("s/db.1", api.TaskState_TASK_STATE_COMPLETE)
	d.apply(&api.ApplyRequest{})
	require.True(t, d.newestTask().Hold, "both tasks would write to their own file")
	require.NoError(t, d.world.Report(old.Id, func(s *api.TaskStatus) { s.WrittenFiles = []string{"/c"} }))
	d.world.EndHold("s/db.1")
	require.NoError(t, d.world.Advance(time.Minute))
	require.Equal(t, api.OutcomeRolledBack, d.View().Release("s", 2).Outcome)

	declare("dark")
	plan, err := d.Plan(t.Context(), connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{Hash: "next"}}))
	require.NoError(t, err)
	require.Equal(t, api.OutcomeSucceeded, plan.Msg.Plan.Rollouts[0].Outcome)
	declare("dark")
	d.apply(&api.ApplyRequest{Accept: []string{api.RiskEmptyData}})
	require.NoError(t, d.world.Advance(time.Minute))
	require.Equal(t, api.OutcomeSucceeded, d.View().Release("s", 3).Outcome)
}

func TestChangesToAWritableConfigAreKept(t *testing.T) {
	d := newDesk(t)
	deploy := func(content string, accept ...string) error {
		_, err := d.tryDeploy(withWritableConfig(content), &api.ApplyRequest{Accept: accept})
		return err
	}
	require.NoError(t, deploy("light"))
	node := d.newestTask().NodeId
	d.changeConfig()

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
