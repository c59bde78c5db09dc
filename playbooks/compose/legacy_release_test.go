package compose_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
	"orch/playbooks/eval"
)

// endTranslations takes a stack as 0.1.0 deployed it, and ends the old translation of one service after another,
// starting with each of them. No step may change the tasks of another service.
func endTranslations(t *testing.T, released *api.StackSpec, evaluate func(compose.Target) *api.StackSpec) {
	var names []string
	for _, s := range released.Services {
		names = append(names, s.Name)
	}
	for first := range names {
		deployed, order := released, slices.Concat(names[first:], names[:first])
		for i, ended := range order {
			next := evaluate(compose.Target{Stack: deployed, ReleasedServices: order[i+1:]})
			for _, s := range deployed.Services {
				if is := spec.Find(next.Services, s.Name).GetTask(); s.Name != ended {
					assert.Equal(t, spec.Version(s.Task), spec.Version(is), "%s changes with %s:\n%v\n%v",
						s.Name, ended, s.Task, is)
				}
			}
			if deployed = next; first > 0 { // one whole round is enough
				break
			}
		}
	}
}

func TestACorrectionChangesNoOtherServiceOfAnyProject(t *testing.T) {
	t.Setenv("HOME", "/home/user")
	all, err := filepath.Glob("testdata/*.txtar")
	require.NoError(t, err)
	checked := 0
	for _, file := range all {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) {
			archive, err := txtar.ParseFile(file)
			require.NoError(t, err)
			dir := filepath.Join(t.TempDir(), "shop")
			require.NoError(t, txtar.Write(archive, dir))
			if file = filepath.Join(dir, "compose.yml"); !exists(file) {
				file = filepath.Join(dir, "docker-compose.yml")
			}
			p, err := project.Read(t.Context(), project.Options{Files: project.WithOverride(file)})
			if err == nil {
				_, err = compose.Import(p, compose.Options{Deploy: true, Target: compose.Target{OldEngines: true}})
			}
			if err != nil {
				t.Log("no release has deployed it:", err)
				return
			}
			var fresh *api.StackSpec
			evaluate := func(target compose.Target) *api.StackSpec {
				if target.Stack != nil {
					target.FindUnbuilt(fresh)
					target.Unbuilt = slices.DeleteFunc(target.Unbuilt, func(name string) bool {
						return !slices.Contains(target.ReleasedServices, name)
					})
				}
				made, err := compose.Import(p, compose.Options{Deploy: true, Target: target})
				require.NoError(t, err)
				r, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(made), Params: made.Examples()})
				require.NoError(t, err, "%s", made.Text)
				return r.Spec
			}
			fresh = evaluate(compose.Target{})
			endTranslations(t, evaluate(compose.Target{OldEngines: true}), evaluate)
			checked++
		})
	}
	t.Log(checked, "of", len(all), "projects can be deployed")
}

func TestACorrectionChangesNoOtherServicesConfigs(t *testing.T) {
	d := newDisk(t, "a/config.yml", "b/config.yml", "a/conf/one", "b/conf/one", "b/conf/two", "linked/file",
		"kept/one", "kept/two", "kept/.gitkeep", "c/config.yml", "d/config.yml")
	require.NoError(t, os.Symlink("file", string(d)+"/linked/link"))
	for name, lines := range map[string][]string{
		"files of one name":   {"a: ./c:/x:ro", "b: ./d:/x:ro", "c: ./a/config.yml:/x:ro"},
		"folders of one name": {"a: ./a/conf:/x:ro", "b: ./b/conf:/x:ro"},
		"a written folder":    {"a: ./c:/x", "b: ./d:/x:ro"},
		"a link":              {"web: ./linked:/x:ro", "worker: ./linked:/x:ro"},
		"a link in a volume":  {"web: ./linked:/x", "worker: ./linked:/x:ro"},
		"a placeholder":       {"web: ./kept:/x:ro", "worker: ./kept:/x:ro"},
	} {
		t.Run(name, func(t *testing.T) {
			evaluate := func(target compose.Target) *api.StackSpec { return d.run(t, target, lines...).stack }
			endTranslations(t, evaluate(compose.Target{OldEngines: true}), evaluate)
		})
	}
}

func TestAnotherFileDoesNotTakeTheNameOfADeployedOne(t *testing.T) {
	d := newDisk(t, "a/config.yml", "b/config.yml")
	before := d.run(t, compose.Target{}, "a: ./a/config.yml:/x:ro", "b: ./a/config.yml:/x:ro").stack
	after := d.run(t, compose.Target{Stack: before}, "a: ./b/config.yml:/x:ro", "b: ./a/config.yml:/x:ro").stack
	require.Equal(t, spec.Version(before.Services[1].Task), spec.Version(after.Services[1].Task))
}

func TestARelativeDeviceStaysWhileItsVolumeExists(t *testing.T) {
	d := newDisk(t)
	lines := []string{"a: store:/d", "volumes: {store: {driver_opts: {o: bind, device: ./store}}}"}
	target := compose.Target{Stack: d.run(t, compose.Target{OldEngines: true}, lines...).stack}
	require.Equal(t, string(d)+"/store", d.run(t, target, lines...).stack.Volumes[0].Options["device"])
	target.Volumes = map[string][]string{"store": {"a"}}
	got := d.run(t, target, lines...)
	require.Equal(t, "./store", got.stack.Volumes[0].Options["device"])
	require.Contains(t, got.notes, "isn't relative to the project")
}
