package dispatch

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
)

func TestOrdersHaveTheTasksOfTheCurrentRelease(t *testing.T) {
	slot, peer := api.TaskPlaceholder("slot"), api.Url{Scheme: "http", Service: "web", Port: 80}.Placeholder()
	dump := func(load string) *api.BackupSpec {
		hour := durationpb.New(time.Hour)
		return &api.BackupSpec{
			Target: "t", Every: hour, MaxPause: hour, Timeout: hour, Keep: &api.BackupKeep{Daily: 1}, Service: "db",
			Consistency: api.ConsistencyDump, Dump: []string{"dump"}, Restore: []string{load}, Verify: "check",
		}
	}
	db := &api.ServiceSpec{Name: "db", Mode: api.ModeReplicated, Replicas: 2, Task: &api.TaskSpec{
		Runtime: api.RuntimeDocker, Image: "db:1",
		Env:     map[string]string{"PW": api.SecretPlaceholder("pw", false), "ID": slot, "PEER": peer},
		Mounts:  []*api.Mount{{Type: api.MountVolume, Source: "data-" + slot, Target: "/db"}},
		Secrets: []*api.FileRef{{Name: "pw", Digest: "d", ValueOnly: true}},
		Configs: []*api.FileRef{{Name: "conf", Digest: "d"}},
	}}
	check := &api.ServiceSpec{
		Name: "check", Mode: api.ModeJob, Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "check:1"},
		Job: &api.JobPolicy{OnDemand: true, Timeout: durationpb.New(time.Minute)},
	}
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a", Name: "host-a"}))
	deploy := func(declared *api.BackupSpec, services ...*api.ServiceSpec) {
		_, err := w.ApplySource(simulate.Source{
			Spec: &api.StackSpec{
				Name: "s", Services: services, Secrets: []*api.SecretSpec{{Name: "pw"}},
				Volumes: []*api.VolumeSpec{{Name: "data-" + slot, Backup: declared}},
				Configs: []*api.ConfigSpec{{Name: "conf", Digest: "d", Content: []byte(peer)}},
			},
			Secrets: []*api.SecretValue{{Stack: "s", Name: "pw", Digest: "d", Sealed: []byte("hunter2")}},
		}, "run")
		require.NoError(t, err)
	}
	order := func(kind string, was *api.BackupSpec) (*api.BackupOrder, error) {
		o := &api.BackupOrder{Run: &api.BackupRun{Subject: "s/data-2", Kind: kind, Backup: &api.Backup{Spec: was}}}
		if kind == api.RunVerify {
			o.Run.Spec = dump("")
		}
		open := func(_ string, sealed []byte) ([]byte, error) { return sealed, nil }
		return o, builder{w.State.View(), open, slog.New(slog.DiscardHandler)}.addScratchTasks(o)
	}

	o, err := order(api.RunRestore, &api.BackupSpec{Consistency: api.ConsistencyPause})
	require.NoError(t, err, "files need no stack")
	require.Nil(t, o.Loader)
	_, err = order(api.RunRestore, dump("old"))
	require.ErrorContains(t, err, `needs the service "db" that mounts volume data-2`)

	deploy(dump("corrected"), check, db)
	o, err = order(api.RunVerify, dump("old"))
	require.NoError(t, err)
	require.Equal(t, []string{"corrected"}, o.Load)
	require.Equal(t, map[string]string{"PW": "hunter2", "ID": "2", "PEER": "http://127.0.0.1:80"}, o.Loader.Spec.Env)
	require.Equal(t, "http://127.0.0.1:80", string(o.Loader.Files[0].Content))
	require.Equal(t, "hunter2", o.Loader.SecretValues["pw"])
	require.Equal(t, "data-2", o.Loader.Spec.Mounts[0].Source)
	data := o.Job.Spec.Mounts[0]
	require.Equal(t, []any{"data-2", "/db", false}, []any{data.Source, data.Target, data.ReadOnly})
	require.Equal(t, time.Minute, o.JobTimeout.AsDuration())
	require.Empty(t, w.State.View().Service("s/check").Spec.Task.Mounts, "the engine's own row was changed")

	deploy(nil, db)
	require.NoError(t, w.Advance(time.Hour))
	o, err = order(api.RunRestore, dump("old"))
	require.NoError(t, err)
	require.Equal(t, []string{"old"}, o.Load)
	require.Nil(t, o.Job)
	_, err = order(api.RunVerify, dump("old"))
	require.ErrorContains(t, err, `no longer has the job "check"`)
}
