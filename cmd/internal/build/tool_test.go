package build

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/internal/imagearchive"
)

// The flags are from `docker build --help` with Docker 28, buildx 0.29 and Podman 4.3.
func TestBuildArgs(t *testing.T) {
	legacy := builder{help: strings.Fields("--force-rm --cache-from")}
	buildx := builder{help: strings.Fields("--load --provenance --secret --cache-to")}
	shim := builder{help: strings.Fields("--ignorefile --secret --cache-to")}
	caches := &api.BuildSpec{CacheFrom: []string{"r/a", "r/a:1"}, CacheTo: []string{"type=local,dest=c"}}
	const from = "--load --provenance=false --cache-from=type=registry,ref=r/a --cache-from=type=registry,ref=r/a:1"
	t.Setenv("HOME", "/home")
	for _, c := range []struct {
		builder
		spec  *api.BuildSpec
		want  string
		notes int
	}{
		{legacy, caches, "--force-rm", 3},
		{shim, caches, "--format=docker --cache-from=r/a", 2},
		{buildx, caches, from + " --cache-to=type=local,dest=/p/c,ignore-error=true", 0},
		{builder{help: buildx.help, isInlineOnly: true}, caches, from, 1},
		{buildx, &api.BuildSpec{
			Target: "web", Args: map[string]string{"B": "", "A": "x=y"}, Ssh: []string{"default", "a=k", "b=~/k"},
			Secrets: []*api.BuildSecret{{Id: "a", Env: "TOKEN"}, {Id: "b", File: "keys/1,2"}},
		}, "--load --provenance=false --target=web --build-arg=A=x=y --build-arg=B= --secret=id=a,env=TOKEN " +
			`--secret=id=b,"src=/p/keys/1,2" --ssh=default --ssh=a=/p/k --ssh=b=/home/k`, 0},
	} {
		var log strings.Builder
		c.log = &log
		in := &inputs{dir: "/p", folders: []folder{{path: "/p/app"}}, dockerfile: "/p/file", spec: c.spec}
		require.Equal(t, "build --platform=linux/arm64 --file=/p/file "+c.want,
			strings.Join(c.args(in, "linux/arm64", false), " "))
		require.Equal(t, c.notes, strings.Count(log.String(), "Note:"))
		require.Contains(t, c.args(in, "linux/arm64", true), "--no-cache")
	}
}

func TestAliasIsKeptWhileTimesTellChanges(t *testing.T) {
	p := newProject(t, tree{"Dockerfile": ""})
	in, err := locate(p.dir, here)
	require.NoError(t, err)
	last := ""
	for i, c := range []struct {
		content                          string
		modified                         int64
		isRebuild, isEditedDuring, isNew bool
	}{
		{content: "a", modified: 1, isNew: true},
		{content: "b", modified: 2},
		{content: "c", modified: 1, isNew: true},
		{content: "c", modified: 1, isEditedDuring: true},
		{content: "c", modified: 1, isNew: true},
		{content: "c", modified: 1, isRebuild: true, isNew: true},
	} {
		a, err := newAlias(in, []entry{{file: "f", content: c.content, modified: c.modified}}, c.isRebuild)
		require.NoError(t, err)
		require.FileExists(t, filepath.Join(a.path(), "Dockerfile"))
		require.Equal(t, c.isNew, a.Name != last, i)
		a.close(!c.isEditedDuring)
		require.NoDirExists(t, a.work)
		last = a.Name
	}
}

func TestWatch(t *testing.T) {
	for _, c := range []struct {
		takes        time.Duration
		probes, want string // x fails; the pattern repeats
	}{
		{5 * time.Hour, ".", "<nil>"},
		{5 * time.Hour, "xx.", "<nil>"},
		{time.Hour, "...xxx", "it was cancelled: no answer"},
		{2 * buildTimeout, ".", "it was cancelled: it took more than 12 hours"},
	} {
		synctest.Test(t, func(t *testing.T) {
			count := -1
			probe := func(context.Context) error {
				if count++; c.probes[count%len(c.probes)] == 'x' {
					return errors.New("no answer")
				}
				return nil
			}
			err := watch(t.Context(), "it", buildTimeout, probe, func(ctx context.Context) error {
				select {
				case <-ctx.Done():
				case <-time.After(c.takes):
				}
				return ctx.Err()
			})
			require.Equal(t, c.want, fmt.Sprint(err))
		})
	}
}

func (files tree) tar(t *testing.T) string {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		require.NoError(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(files[name]))}))
		_, err := io.WriteString(w, files[name])
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return out.String()
}

func TestCheckPrograms(t *testing.T) {
	amd64, arm64, id := programFor(62), programFor(183), "sha256:"+strings.Repeat("0", 64)
	for name, c := range map[string]struct {
		lower, upper tree
		want         string
	}{
		"no programs":         {upper: tree{"bin/app": "#!"}},
		"a foreign base":      {tree{"bin/sh": amd64}, tree{"bin/app": "#!"}, "/bin/sh is for amd64"},
		"a foreign command":   {tree{"bin/a": arm64, "bin/app": amd64}, tree{"x": arm64}, "/bin/app is for amd64"},
		"a foreign extra":     {lower: tree{"bin/sh": arm64}, upper: tree{"prebuilds/x64": amd64}},
		"a replaced command":  {lower: tree{"bin/app": amd64}, upper: tree{"bin/app": arm64}},
		"a program of 32 bit": {upper: tree{"bin/app": programFor(40)}},
	} {
		archive, err := imagearchive.Read(strings.NewReader(tree{
			"manifest.json": `[{"Config": "c", "Layers": ["0", "1"]}]`, "0": c.lower.tar(t), "1": c.upper.tar(t),
			"c": fmt.Sprintf(`{"os": "linux", "architecture": "arm64", "rootfs": {"diff_ids": [%q, %[1]q]},
				"config": {"Cmd": ["app"], "Env": ["PATH=/sbin:/bin"]}}`, id),
		}.tar(t)), t.TempDir())
		require.NoError(t, err)
		if err := checkPrograms(archive.Images[0], true); c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.want, name)
		}
		require.NoError(t, archive.Close())
	}
}
