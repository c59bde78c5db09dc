package build

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestFormerImageNeedsNoDocker(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	for _, more := range []tree{nil, {".containerignore": "x"}, {"Dockerfile.dockerignore": "x"}} {
		p := newProject(t, more.with(tree{"Dockerfile": "FROM base", "conf": "", "x": ""}), native)
		require.NoError(t, os.Chmod(filepath.Join(p.dir, "conf"), 0o600))
		p.images = []*api.Image{{Id: "old", Platform: native, Sources: []string{scan(t, p.dir, here).former}}}
		require.Equal(t, p.images, p.run(here, Options{DryRun: true}).Images)
		require.Len(t, p.images[0].Sources, 1, "a plan changes nothing")
		for range 2 {
			require.Equal(t, p.images, p.run(here, Options{}).Images)
			require.Len(t, p.images[0].Sources, 2)
		}
		require.NoError(t, os.Chmod(filepath.Join(p.dir, "conf"), 0o644))
		require.NotEmpty(t, p.run(here, Options{DryRun: true}).Unbuilt)
	}
}

func TestChmodBeforeTheFirstDeploymentAfterAnUpgrade(t *testing.T) {
	needDocker(t)
	const note = "orch deploy --rebuild"
	p := newProject(t, tree{"Dockerfile": scratch + "COPY conf /\n", "conf": "x"}, native)
	conf := filepath.Join(p.dir, "conf")
	require.NoError(t, os.Chmod(conf, 0o600))
	old := p.run(here, Options{}).Images[0]
	old.Sources = slices.DeleteFunc(old.Sources, func(s string) bool { return strings.HasPrefix(s, sourcePrefix) })
	require.Empty(t, p.run(here, Options{DryRun: true}).Unbuilt)

	copied := t.TempDir()
	mustRun(t, "cp", "-a", p.dir+"/.", copied)
	results, err := Run(t.Context(), &p.memory, p.stack, Options{Dir: copied, DryRun: true, Log: p})
	require.NoError(t, err)
	require.Empty(t, results[0].Unbuilt)
	require.NotContains(t, p.log.String(), note)

	// A hard link changes the same time as chmod does, so neither may replace the image.
	require.NoError(t, os.Link(conf, filepath.Join(copied, "link")))
	require.Empty(t, p.run(here, Options{DryRun: true}).Unbuilt)
	require.NoError(t, os.Chmod(conf, 0o644))
	require.Empty(t, p.run(here, Options{}).Built)
	require.Contains(t, p.log.String(), note)
	p.run(here, Options{Rebuild: true})
	require.Equal(t, "444 x", p.deployed(here)["conf"])
	require.NotContains(t, p.log.String(), note)
}

// The store prefers the image that runs, which a later `orch build --rebuild` with another tool must not override.
func TestTheStoresChoiceStands(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	p := newProject(t, tree{"Dockerfile": "FROM scratch", "x": "", ".containerignore": "x"}, native)
	st := scan(t, p.dir, here)
	p.images = []*api.Image{
		{Id: "running", Platform: native, Sources: st.withFormer(st.ofAnyTool()), PushedAt: timestamppb.New(in2020)},
		{Id: "rebuilt", Platform: native, Sources: st.withFormer(st.views[podman].source), PushedAt: timestamppb.Now()},
	}
	require.Equal(t, "running", p.run(here, Options{DryRun: true}).Images[0].Id)
}

func TestRebuildRepairsAWrongImage(t *testing.T) {
	needDocker(t)
	p := newProject(t, tree{"Dockerfile": scratch + "COPY f /\n", "f": "right"}, native)
	p.images = []*api.Image{{Id: "wrong", Platform: native, Sources: []string{scan(t, p.dir, here).former}}}
	require.Empty(t, p.run(here, Options{}).Built)
	p.run(here, Options{Rebuild: true})
	require.Contains(t, p.deployed(here)["f"], "right")
}
