package compose_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
	"orch/playbooks/eval"
)

func TestAnEarlierSidecarStaysUntilItsServiceChanges(t *testing.T) {
	evaluate := func(profiles string, target compose.Target) *api.StackSpec {
		file := filepath.Join(string(newDisk(t)), "compose.yml")
		require.NoError(t, os.WriteFile(file, []byte("name: shop\nservices: {db: {image: db}, "+
			"tap: {image: tap, network_mode: 'service:db', tmpfs: [/t], profiles: ["+profiles+"]}}"), 0o644))
		p, err := project.Read(t.Context(), project.Options{Files: []string{file}, Run: true})
		require.NoError(t, err)
		made, err := compose.Import(p, compose.Options{Deploy: true, Target: target})
		require.NoError(t, err)
		r, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(made)})
		require.NoError(t, err)
		return r.Spec
	}
	deployed := evaluate("", compose.Target{}) // builds before 0.1.0 ignored the profiles of sidecars
	unchanged := evaluate("debug", compose.Target{Stack: deployed, EarlyServices: []string{"db"}})
	require.Equal(t, spec.Version(deployed.Services[0].Task), spec.Version(unchanged.Services[0].Task))
	require.Empty(t, evaluate("debug", compose.Target{Stack: deployed}).Services[0].Task.Sidecars)
}

func TestABuildWithSSHStaysUnbuiltUntilItsServiceChanges(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "Dockerfile"), nil, 0o644))
	evaluate := func(user string, target compose.Target) *api.StackSpec {
		file := filepath.Join(dir, "compose.yml")
		require.NoError(t, os.WriteFile(file, []byte("name: shop\nservices: {a: {build: {ssh: [default]}, user: "+
			user+"}, b: {build: {cache_from: [b]}}}"), 0o644))
		p, err := project.Read(t.Context(), project.Options{Files: []string{file}, Run: true})
		require.NoError(t, err)
		made, err := compose.Import(p, compose.Options{Deploy: true, Target: target})
		require.NoError(t, err)
		r, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(made)})
		require.NoError(t, err)
		return r.Spec
	}
	deployed, fresh := evaluate("one", compose.Target{OldEngines: true}), evaluate("one", compose.Target{})
	require.Equal(t, spec.BuildKey(deployed.Services[1].Task.Build), spec.BuildKey(fresh.Services[1].Task.Build))

	target := compose.Target{Stack: deployed, ReleasedServices: []string{"a", "b"}}
	target.FindUnbuilt(fresh)
	require.Equal(t, "shop-a", evaluate("one", target).Services[0].Task.Image)
	require.False(t, target.DropChanged(evaluate("one", target)))
	require.True(t, target.DropChanged(evaluate("two", target)))
	require.Equal(t, []string{"default"}, evaluate("two", target).Services[0].Task.Build.GetSsh())
}
