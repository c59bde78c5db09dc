package draft

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/state"
)

func xs(n int) string { return strings.Repeat("x", n) }

// limitsCluster is a cluster with one node, whose label "zone" has 1,000 bytes.
type limitsCluster struct {
	*Builder
	t *testing.T
	w *simulate.World
}

func newLimitsCluster(t *testing.T) limitsCluster {
	w := simulate.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a", Name: "node-a", Labels: map[string]string{"zone": xs(1000)}}))
	return limitsCluster{&Builder{View: func() state.View { return w.State.View() }}, t, w}
}

// draft returns a draft of a stack with one service, after change. Its secret "token" has the given value.
func (c limitsCluster) draft(checked bool, token string, change func(*api.StackSpec, *api.TaskSpec)) (*Draft, error) {
	task := &api.TaskSpec{
		Runtime: api.RuntimeDocker, Image: "web", Secrets: []*api.FileRef{{Name: "token", Path: "/token"}},
	}
	s := &api.StackSpec{
		Name: "app", Origin: "app.star:9:1",
		Secrets: []*api.SecretSpec{{Name: "token", Source: &api.SecretSource{Env: "TOKEN"}}},
		Services: []*api.ServiceSpec{
			{Name: "web", Mode: api.ModeReplicated, Replicas: 1, Task: task, Origin: "app.star:3:1"},
		},
	}
	change(s, task)
	return c.complete(c.t.Context(), &Draft{
		Release: &api.Release{Stack: "app", Spec: s}, hasNewContent: checked,
		givenSecrets: []*api.GivenSecret{{Name: "token", Value: []byte(token)}},
	})
}

func (c limitsCluster) commit(d *Draft, err error) {
	c.t.Helper()
	require.NoError(c.t, err)
	_, err = c.w.Propose(d.Command("ann"))
	require.NoError(c.t, err)
}

func TestLimits(t *testing.T) {
	type (
		stack = *api.StackSpec
		task  = *api.TaskSpec
	)
	many := slices.Repeat([]string{xs(100 << 10)}, 30)
	token, zone := api.SecretPlaceholder("token", false), api.NodeLabelPlaceholder("zone")
	for _, tc := range []struct {
		want   string // empty: accepted
		change func(stack, task)
	}{
		{"", func(_ stack, t task) { t.Env = map[string]string{"A": xs(maxVariable - 2)} }},
		{`app.star:3:1: service "web": the environment variable A has 131072 bytes, more than the limit of 131071: `,
			func(_ stack, t task) { t.Env = map[string]string{"A": xs(maxVariable - 1)} }},
		{"argument 1 of its command has 200 KiB",
			func(_ stack, t task) { t.Command = []string{"echo", xs(200 << 10)} }},
		{`app.star:4:2: service "web": argument 0 of its health check`, func(_ stack, t task) {
			t.Health = &api.HealthCheck{Command: []string{xs(200 << 10)}, Origin: "app.star:4:2"}
		}},
		{`sidecar "side": argument 0 of its liveness check`, func(_ stack, t task) {
			t.Sidecars = []*api.Sidecar{{Name: "side", Start: "after", Restart: "alone", Task: &api.TaskSpec{
				Runtime: t.Runtime, Image: "side", Liveness: &api.HealthCheck{Command: []string{xs(200 << 10)}},
			}}}
		}},
		{"its command, together with the environment, has 2.93 MiB, more than the limit of 2 MiB",
			func(_ stack, t task) { t.Command = many }},
		{"", func(_ stack, t task) { t.Command, t.Ulimits = many, map[string]string{"stack": "unlimited"} }},
		{"more than the limit of 256 KiB",
			func(_ stack, t task) { t.Command, t.Ulimits = many[:3], map[string]string{"stack": "1048576:-1"} }},
		{"its command, together with the environment,", func(_ stack, t task) {
			t.Env = map[string]string{}
			for i := range 50 {
				t.Env[fmt.Sprint("V", i)] = token
			}
		}},
		{"", func(_ stack, t task) { t.Env = map[string]string{"A": token} }},
		{"the environment variable A has 150 KiB",
			func(_ stack, t task) { t.Env = map[string]string{"A": api.SecretPlaceholder("token", true)} }},
		{"argument 0 of its command has 195.3 KiB",
			func(_ stack, t task) { t.Command = []string{strings.Repeat(zone, 200)} }},
		{"", func(_ stack, t task) { t.Command = []string{strings.Repeat(api.TaskPlaceholder("slot"), 10_000)} }},
		{"its hostname has 66 B", func(_ stack, t task) { t.Hostname = xs(60) + api.TaskPlaceholder("node") }},
		{"a name in its workdir", func(_ stack, t task) { t.Workdir = "/" + xs(256) }},
		{"the target of a mount", func(_ stack, t task) {
			t.Mounts = []*api.Mount{{Type: api.MountTmpfs, Target: strings.Repeat("/abc", 1024)}}
		}},
		{"memory_limit is 512 B, less than Docker's minimum of 6 MiB",
			func(_ stack, t task) { t.Resources = &api.Resources{MemoryLimit: 512} }},
		{"", func(_ stack, t task) {
			t.Runtime, t.Command, t.Resources = api.RuntimeProcess, []string{"a"}, &api.Resources{Memory: 512}
		}},
		{"cpus_limit is 0.005", func(_ stack, t task) { t.Resources = &api.Resources{CpusLimitMilli: 5} }},
		{`app.star:3:1: stack "app": its specification has 17 MiB, more than the limit of 16 MiB: its largest part ` +
			"is services[web].labels[a], with 17 MiB",
			func(s stack, _ task) { s.Services[0].Labels = map[string]string{"a": xs(17 << 20), "b": "b"} }},
		{"", func(s stack, _ task) { s.Configs = []*api.ConfigSpec{{Name: "c", Content: make([]byte, 17<<20)}} }},
		{`app.star:9:1: stack "app": the content of its configs has 97.66 MiB`, func(s stack, _ task) {
			s.Configs = []*api.ConfigSpec{{Name: "c", Content: []byte(strings.Repeat(token, 2000))}}
		}},
	} {
		_, err := newLimitsCluster(t).draft(true, strings.Repeat("/", 50<<10), tc.change)
		if tc.want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, tc.want)
		}
	}
}

// What an earlier version has stored beyond a limit can be changed in every way that doesn't make it worse.
func TestStoredStackBeyondALimit(t *testing.T) {
	c, ctx := newLimitsCluster(t), t.Context()
	withEnv := func(size int) func(*api.StackSpec, *api.TaskSpec) {
		return func(_ *api.StackSpec, t *api.TaskSpec) { t.Env = map[string]string{"A": xs(size)} }
	}
	c.commit(c.draft(false, "a", withEnv(200_000)))
	c.commit(c.Scale(ctx, "app/web", 2, nil))
	c.commit(c.Update(ctx, "app/web", []*api.FieldChange{{Path: "task.env[B]", New: "b"}}))
	c.commit(c.draft(true, "b", withEnv(200_000)))
	_, err := c.draft(true, "b", withEnv(200_001))
	require.ErrorContains(t, err, "variable A has")
	_, err = c.Update(ctx, "app/web", []*api.FieldChange{{Path: "task.env[B]", New: xs(200_000)}})
	require.ErrorContains(t, err, "variable B has")
	c.commit(c.draft(true, "b", withEnv(1)))
	c.commit(c.Rollback(ctx, "app", 1))
}

func TestStoredSpecificationBeyondItsLimit(t *testing.T) {
	c := newLimitsCluster(t)
	with := func(image string, size int) func(*api.StackSpec, *api.TaskSpec) {
		return func(s *api.StackSpec, t *api.TaskSpec) { t.Image, s.Labels = image, map[string]string{"a": xs(size)} }
	}
	c.commit(c.draft(false, "a", with("web:9", 17<<20)))
	_, err := c.draft(true, "a", with("web:10", 17<<20))
	require.NoError(t, err)
	_, err = c.draft(true, "a", with("web:9", 18<<20))
	require.ErrorContains(t, err, "its largest part is labels[a], with 18 MiB")
}

func TestRotationChecksLimits(t *testing.T) {
	c := newLimitsCluster(t)
	c.commit(c.draft(true, "a", func(_ *api.StackSpec, t *api.TaskSpec) {
		t.Env = map[string]string{"A": api.SecretPlaceholder("token", true)}
	}))
	value, err := c.Seal("app", "token", []byte(strings.Repeat("/", 50<<10)))
	require.NoError(t, err)
	_, err = c.Rotate(t.Context(), "app", value)
	require.ErrorContains(t, err, "variable A has 150 KiB")
}

func TestCPUWarning(t *testing.T) {
	for milli, want := range map[int64]bool{8000: false, 8001: true} {
		d, err := newLimitsCluster(t).draft(true, "a", func(_ *api.StackSpec, t *api.TaskSpec) {
			t.Resources = &api.Resources{CpusLimitMilli: milli}
		})
		require.NoError(t, err)
		require.Equal(t, want, strings.Contains(strings.Join(d.Warnings, ""), "no node has more than 8 CPUs"))
	}
}

func TestVariableLimitIsTheKernels(t *testing.T) {
	run := func(size int) error {
		cmd := exec.CommandContext(t.Context(), "true")
		cmd.Env = []string{"A=" + xs(size-2)}
		return cmd.Run()
	}
	require.NoError(t, run(maxVariable))
	if os.Getpagesize() == 4096 { // the kernel's limit grows with the size of pages
		require.ErrorIs(t, run(maxVariable+1), syscall.E2BIG)
	}
}
