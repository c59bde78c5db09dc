package reconcile_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/control/release"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
	"orch/engine/volume"
)

// A state is restored a day after its backup, when its job is overdue and its stack has expired.
func TestARestoredStackWaitsForItsData(t *testing.T) {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "1", Name: "n1"}))
	task := func(mounts ...*api.Mount) *api.TaskSpec {
		return &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1", Mounts: mounts}
	}
	_, err := w.Apply(&api.StackSpec{
		Name: "s", Ttl: durationpb.New(12 * time.Hour), Volumes: []*api.VolumeSpec{{Name: "data"}},
		Services: []*api.ServiceSpec{
			{
				Name: "db", Mode: api.ModeReplicated, Replicas: 1,
				Task: task(&api.Mount{Type: api.MountVolume, Source: "data", Target: "/data"}),
			},
			{Name: "bill", Mode: api.ModeJob, Replicas: 1, Task: task(), Job: &api.JobPolicy{Schedule: "30 * * * *"}},
		},
	}, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	now := w.Now.Add(24 * time.Hour)

	expired, _ := release.Expire(w.State.View(), now)
	require.Len(t, expired, 1)
	s := w.State.View().WithRenewedTTLs(now)
	expired, deadline := release.Expire(s.View(), now)
	require.Empty(t, expired)
	require.True(t, deadline.Equal(now.Add(12*time.Hour)))

	apply := func(commands ...*api.Command) {
		for _, c := range commands {
			c.Time, c.Version = timestamppb.New(now), state.CommandSet
			require.NoError(t, s.Apply(s.View().Index()+1, c).Err)
		}
	}
	starts := func() bool {
		plan := reconcile.Service(s.View(), s.View().Service("s/bill"), state.NodeProgress{}, now, nil)
		return len(plan.Changes.Services) > 0
	}
	apply(volume.Restored(s.View(), now)...)
	apply(&api.Command{Kind: &api.Command_RemoveNode{RemoveNode: &api.RemoveNode{Id: "1"}}})
	require.True(t, starts(), "without a backup, there is nothing to wait for")
	apply(
		&api.Command{Kind: &api.Command_PutBackupTarget{
			PutBackupTarget: &api.BackupTarget{Name: "t", Url: "/t", Sealed: []byte{1}},
		}},
		&api.Command{Kind: &api.Command_ChangeBackups{
			ChangeBackups: &api.ChangeBackups{Put: []*api.Backup{{Subject: "s/data", Id: "1", Target: "t"}}},
		}})
	require.False(t, starts())
	apply(&api.Command{Kind: &api.Command_RemoveNode{RemoveNode: &api.RemoveNode{Id: "1", AbandonVolumes: true}}})
	require.True(t, starts())
}

// A stack is deployed while the clock is a year ahead.
func TestNothingWaitsForAWrongDate(t *testing.T) {
	const year = 365 * 24 * time.Hour
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "1", Name: "n1"}))
	deploy := func(replicas int32) {
		task := &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"}
		_, err := w.Apply(&api.StackSpec{Name: "s", Services: []*api.ServiceSpec{
			{Name: "web", Mode: api.ModeReplicated, Replicas: replicas, Task: task},
			{Name: "bill", Mode: api.ModeJob, Replicas: 1, Task: task, Job: &api.JobPolicy{
				Schedule: "30 * * * *", Timeout: durationpb.New(time.Second),
			}},
		}}, "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(2*time.Hour))
	}
	w.JumpClock(year)
	deploy(1)
	require.EqualValues(t, 2, w.State.View().Service("s/bill").Run.Number)
	w.JumpClock(-year)
	deploy(2)
	require.EqualValues(t, 4, w.State.View().Service("s/bill").Run.Number)
	require.Equal(t, api.OutcomeSucceeded, w.State.View().Release("s", 2).Outcome)
}
