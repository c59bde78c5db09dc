package compat

import (
	"compress/gzip"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/cmd/e2e"
	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/playbooks/eval"
)

const databases = `load("@orch//postgres.star", "postgres")
one = postgres("one", version = 17, settings = {"work_mem": param("one", default = "4MB")})
three = postgres("three", version = 17, instances = 3, settings = {"work_mem": param("three", default = "4MB")})
web = service("web", image = param("web", default = "web:1"), env = {"A": one.url, "B": three.url})
stack("shop", services = one.services + three.services + [web])
`

// unbuilt evaluates bundles, and replaces each build by the name of an image.
type unbuilt struct{}

func (unbuilt) Evaluate(ctx context.Context, b *api.Bundle, params string) (*api.StackSpec, []string, error) {
	r, err := eval.Eval(ctx, eval.Options{Bundle: b, ParamsJSON: params, MaxTime: time.Hour})
	if err != nil {
		return nil, nil, err
	}
	for _, svc := range r.Spec.Services {
		if svc.Task.Pull = api.PullNever; svc.Task.Build != nil {
			svc.Task.Image, svc.Task.Build = "built:"+spec.Hash(svc.Task.Build), nil
		}
	}
	return r.Spec, nil, nil
}

// unchanging watches a cluster in which nothing happens by itself.
type unchanging struct{ draft.Watcher }

func (unchanging) Stop() {}

// withLibrary returns a bundle with the modules of an archive in testdata/library.
func withLibrary(t *testing.T, b *api.Bundle, archive string) *api.Bundle {
	plain, err := gzip.NewReader(strings.NewReader(e2e.Read(t, archive)))
	require.NoError(t, err)
	dir := t.TempDir()
	untar(t, plain, dir)
	isReplaced := func(f *api.BundleFile) bool { return strings.HasPrefix(f.Path, spec.LibraryPrefix+"postgres") }
	b = &api.Bundle{Root: b.Root, Files: slices.DeleteFunc(slices.Clone(b.Files), isReplaced)}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			content := []byte(e2e.Read(t, filepath.Join(dir, name)))
			b.Files = append(b.Files, &api.BundleFile{Path: spec.LibraryPrefix + name, Content: content})
		}
		return err
	}))
	slices.SortFunc(b.Files, func(a, b *api.BundleFile) int { return strings.Compare(a.Path, b.Path) })
	b.Hash = eval.BundleHash(b)
	return b
}

// newDatabaseCluster returns three simulated nodes, and a builder of drafts for them.
func newDatabaseCluster(t *testing.T) (*simulate.World, *draft.Builder) {
	w := simtest.New()
	for _, id := range []string{"a", "b", "c"} {
		docker := []*api.RuntimeFacts{{Name: api.RuntimeDocker}}
		facts := &api.NodeFacts{CommandSet: api.CommandSet, Runtimes: docker, Restic: simulate.Restic}
		require.NoError(t, w.NodeUp(&api.Node{Id: id, Facts: facts}))
	}
	return w, &draft.Builder{
		View: func() state.View { return w.State.View() }, Evaluator: unbuilt{},
		Watch: func() draft.Watcher { return unchanging{} },
	}
}

func TestDatabasesKeepTheirScripts(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "shop.star")
	require.NoError(t, os.WriteFile(path, []byte(databases), 0o600))
	current, err := eval.Eval(t.Context(), eval.Options{Path: path, MaxTime: time.Hour})
	require.NoError(t, err)
	archives, err := filepath.Glob("testdata/library/*.tar.gz")
	require.NoError(t, err)
	require.NotEmpty(t, archives)
	for _, archive := range archives {
		released := withLibrary(t, current.Bundle, archive)
		w, b := newDatabaseCluster(t)
		// deploy returns the services whose tasks are replaced, and those that the notes name for --refresh.
		deploy := func(bundle *api.Bundle, params string, refresh ...string) (replaced, waiting string) {
			t.Helper()
			request := &api.ApplyRequest{Bundle: bundle, ParamsJson: params, Refresh: refresh}
			d, err := b.FromPlaybook(t.Context(), request)
			require.NoError(t, err)
			for _, c := range d.Changes {
				if c.Effect == api.EffectRollout && c.Kind == api.KindService {
					replaced += c.Name + " "
				}
			}
			for _, note := range d.Warnings {
				if _, name, found := strings.Cut(note, "--refresh "); found {
					waiting += name
				}
			}
			if replaced == "" && d.Base > 0 {
				require.Empty(t, d.Changes)
				return replaced, waiting
			}
			_, err = w.Propose(d.Command("ann"))
			require.NoError(t, err)
			require.NoError(t, w.Advance(10*time.Minute))
			return strings.TrimSpace(replaced), waiting
		}
		deploy(released, "")
		if !slices.ContainsFunc(current.Bundle.Files, func(f *api.BundleFile) bool {
			isScript := !strings.HasSuffix(f.Path, ".star")
			isReleased := slices.ContainsFunc(released.Files, func(r *api.BundleFile) bool { return proto.Equal(f, r) })
			return isScript && !isReleased
		}) {
			replaced, waiting := deploy(current.Bundle, "")
			require.Empty(t, replaced+waiting, "the scripts haven't changed since %s", archive)
			continue
		}
		for _, step := range []struct {
			params            string
			refresh           []string
			replaced, waiting string
		}{
			{``, nil, "", "one.three."},
			{`{"web":"web:2"}`, nil, "web", "one.three."},
			{`{"web":"web:2"}`, nil, "", "one.three."},
			{`{"web":"web:2","three":"8MB"}`, nil, "three three-etcd", "one."},
			{`{"web":"web:2","three":"8MB"}`, []string{"one"}, "one", ""},
			{`{"web":"web:2","three":"8MB"}`, nil, "", ""},
		} {
			replaced, waiting := deploy(current.Bundle, step.params, step.refresh...)
			require.Equal(t, []string{step.replaced, step.waiting}, []string{replaced, waiting}, step.params)
		}
		replaced, _ := deploy(released, `{"web":"web:3","three":"8MB"}`)
		require.Equal(t, "web", replaced, "an older command doesn't take the fixes back")
	}
}

const archivedDatabases = `load("@orch//postgres.star", "postgres")
one = postgres("one", version = 17, backup = backup("offsite"), archive = True)
three = postgres("three", version = 17, instances = 3, backup = backup("offsite"), archive = True)
stack("shop", services = one.services + three.services)
`

func TestDeployedArchivesAreHistoriesAndPlanNoChange(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "shop.star")
	require.NoError(t, os.WriteFile(path, []byte(archivedDatabases), 0o600))
	current, err := eval.Eval(t.Context(), eval.Options{Path: path, MaxTime: time.Hour})
	require.NoError(t, err)
	libraries, err := filepath.Glob("testdata/library/*.tar.gz")
	require.NoError(t, err)
	for _, library := range libraries {
		if filepath.Base(library) == "3b560f2.tar.gz" {
			continue // its postgres() has no archive
		}
		w, b := newDatabaseCluster(t)
		require.NoError(t, w.AddTarget("offsite", time.Hour))
		d, err := b.FromPlaybook(t.Context(), &api.ApplyRequest{Bundle: withLibrary(t, current.Bundle, library)})
		require.NoError(t, err)
		_, err = w.Propose(d.Command("ann"))
		require.NoError(t, err)
		require.NoError(t, w.Advance(10*time.Minute))
		require.NotNil(t, w.State.View().HistoryOf("shop/one-data-1"), library)
		require.NotNil(t, w.State.View().HistoryOf("shop/three-data-1"), library)

		d, err = b.FromPlaybook(t.Context(), &api.ApplyRequest{Bundle: current.Bundle})
		require.NoError(t, err)
		require.Empty(t, d.Changes, library)
	}
}
