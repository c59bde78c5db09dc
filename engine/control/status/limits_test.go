package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestLimitProblems(t *testing.T) {
	svc := &api.Service{Id: "app/web", Spec: &api.ServiceSpec{Task: &api.TaskSpec{
		Mounts: []*api.Mount{{Type: api.MountTmpfs, Target: "/cache"}, {Type: api.MountBind, Target: "/host"}},
	}}}
	full := func(slot, resource, of string) *api.Symptom {
		limit := &api.Limit{Resource: resource, Of: of, Max: 1024, Reached: true}
		return &api.Symptom{Kind: api.SymptomLimitReached, Task: "app/web." + slot + "#1", Limit: limit}
	}
	all := limitProblems(svc, []*api.Symptom{
		full("1", api.LimitTmpfsBytes, "/dev/shm"), full("2", api.LimitTmpfsBytes, "/cache"),
		full("3", api.LimitOpenFiles, ""), full("4", api.LimitOpenFiles, ""),
	})
	require.Len(t, all, 2)
	require.Contains(t, all[0].Text, "web.3 and web.4 uses all or nearly all of its 1024 open files")
	require.Contains(t, all[1].Text, "files in /cache of web.2 use")

	for path, want := range map[string]string{
		"/cache": "^raise the `size` of its tmpfs", "/dev/shm": "^raise its `shm_size`", "/host": "^make the program",
	} {
		require.Regexp(t, want, TaskProblem(svc, full("1", api.LimitTmpfsBytes, path)).Advice)
	}
}

func TestAThrottledTask(t *testing.T) {
	svc := &api.Service{Id: "app/web", Spec: &api.ServiceSpec{
		Task: &api.TaskSpec{Resources: &api.Resources{CpusLimitMilli: 500}},
	}}
	at := func(quota uint64) []*api.ServiceProblem {
		limit := &api.Limit{Resource: api.LimitCPUQuota, Max: quota}
		return limitProblems(svc, []*api.Symptom{{Kind: api.SymptomLimitNear, Task: "app/web.1#1", Limit: limit}})
	}
	declared := at(500)[0]
	require.Equal(t, CodeCPUThrottled, declared.Code)
	require.True(t, declared.Note)
	require.Equal(t, "the kernel slows down web.1, which may only use 0.5 CPUs", declared.Text)
	require.Contains(t, declared.Advice, "raise `cpus_limit`")
	require.Contains(t, at(10)[0].Advice, "orch service restart app/web")

	svc.Spec.Mode = api.ModeJob
	require.Empty(t, at(500))
	require.NotEmpty(t, at(10))
}
