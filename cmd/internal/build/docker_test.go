package build

import (
	"archive/tar"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/internal/imagearchive"
	"orch/internal/testseed"
)

// These tests hold for whichever tool `docker build` runs. `.ci/docker29` runs them with buildx.

var edits = flag.Int("edits", 12, "steps of TestTheImageIsWhatDockerBuilds")

// scratch starts a Dockerfile whose images needDocker removes.
var scratch = "FROM scratch\nLABEL orch.test=" + stackName + "\n"

// filesOf returns the rights to read and execute each file of an image, with its content.
func filesOf(image *imagearchive.Image) (tree, error) {
	all := tree{}
	for n := range image.DiffIDs {
		layer, err := image.OpenLayer(n)
		if err != nil {
			return nil, err
		}
		defer layer.Close()
		files := tar.NewReader(layer)
		for h, err := files.Next(); err != io.EOF; h, err = files.Next() {
			if err != nil {
				return nil, err
			}
			content, _ := io.ReadAll(files) // Next repeats its error
			if !strings.Contains(h.Name, ".wh.") {
				all[path.Clean(h.Name)] = fmt.Sprintf("%o %s%s", h.Mode&0o555, h.Linkname, content)
			}
		}
	}
	return all, nil
}

// deployed returns the files of the image that a deployment would run.
func (p *project) deployed(b *api.BuildSpec) tree { return p.files[p.run(b, Options{}).Images[0].Id] }

// writeAtFixedTime writes files as `git archive` and Nix do.
func (p *project) writeAtFixedTime(files tree) {
	files.write(p, p.dir)
	for name := range files {
		require.NoError(p, os.Chtimes(filepath.Join(p.dir, name), time.Time{}, time.Unix(1, 0)))
	}
}

func mustRun(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	require.NoError(t, err, string(out))
	return string(out)
}

// After any edits, a deployment runs the files that Docker builds from a new copy. So different files have different
// hashes, and the image has the bytes that were hashed.
func TestTheImageIsWhatDockerBuilds(t *testing.T) {
	needDocker(t)
	r := testseed.Rand(t)
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	p := newProject(t, nil, native)
	p.writeAtFixedTime(tree{"Dockerfile": scratch + "COPY . /app/\n", "a": "1", "d/a": "1", "d/b": "1"})
	p.deployed(here)
	for step := range *edits {
		var edit string
		switch file := pick("a", "d/a", "d/b"); r.IntN(8) {
		case 0, 1:
			edit = fmt.Sprintf("printf %d >%s; touch -d @1 %[2]s", r.IntN(4), file)
		case 2, 3:
			edit = "chmod " + pick("600", "640", "644", "664", "744", "755") + " " + file
		case 4:
			edit = "chmod " + pick("700", "755", "775") + " d"
		case 5:
			edit = pick("ln -sf "+file+" link", "mkdir -p d/empty", "rm -rf link d/empty")
		default:
			edit = fmt.Sprintf("printf '%s' >%s", pick("a", "d", `d\n!d/a`, `**/a\n*ignore`),
				pick(".dockerignore", "Dockerfile.dockerignore", ".containerignore"))
		}
		t.Log(edit)
		twin := filepath.Join(t.TempDir(), fmt.Sprint(stackName, step))
		mustRun(t, "sh", "-ec", `cd "$0"; `+edit+`; cp -a . "$1"; docker build -t "$2" "$1"`, p.dir, twin, stackName)
		archive, err := docker{log: io.Discard}.save(t.Context(), stackName)
		require.NoError(t, err)
		want, err := filesOf(archive.Images[0])
		require.NoError(t, err)
		require.NoError(t, archive.Close())
		require.Equal(t, want, p.deployed(here))
	}
}

func TestFilesOfTheSameSizeAndTime(t *testing.T) {
	needDocker(t)
	p := newProject(t, nil, native)
	for i, context := range []string{"eu/app", "us/app", "us/app"} {
		content := fmt.Sprint("region", i)
		p.writeAtFixedTime(tree{context + "/Dockerfile": scratch + "COPY f /\n", context + "/f": content})
		require.Contains(t, p.deployed(&api.BuildSpec{Context: context})["f"], content)
	}
}

func TestChmodOfAFolder(t *testing.T) {
	needDocker(t)
	p := newProject(t, tree{"Dockerfile": scratch + "COPY . /\n", "d/f": ""}, native)
	for _, mode := range []os.FileMode{0o700, 0o755} {
		require.NoError(t, os.Chmod(filepath.Join(p.dir, "d"), mode))
		require.Equal(t, fmt.Sprintf("%o ", mode&0o555), p.deployed(here)["d"])
	}
}

func TestRebuiltBase(t *testing.T) {
	needDocker(t)
	p := newProject(t, tree{"app/Dockerfile": "ARG B\nFROM $B\nCOPY Dockerfile /\n"}, native)
	b := &api.BuildSpec{Context: "app", Args: map[string]string{"B": stackName}}
	for _, content := range []string{"first", "second"} {
		base := tree{"Dockerfile": scratch + "COPY f /\n", "f": content}.write(t, t.TempDir())
		mustRun(t, "docker", "build", "-t", stackName, base)
		require.Contains(t, p.deployed(b)["f"], content)
		require.Empty(t, p.run(b, Options{}).Built)
	}
	mustRun(t, "docker", "image", "rm", stackName)
	require.Empty(t, p.run(b, Options{}).Built, "without the base")
	t.Setenv("PATH", t.TempDir())
	require.Empty(t, p.run(b, Options{}).Built, "without Docker")
}

func TestHealthCheckIsKept(t *testing.T) {
	needDocker(t)
	p := newProject(t, tree{"Dockerfile": scratch + "COPY Dockerfile /\nHEALTHCHECK CMD false\n"}, native)
	require.Contains(t, string(p.run(here, Options{}).Images[0].Config), `"Healthcheck"`)
}

// programFor returns the start of a little-endian ELF file.
func programFor(machine byte) string {
	return "\x7fELF\x02\x01" + strings.Repeat("\x00", 12) + string([]byte{machine, 0})
}

func TestForeignProgramIsRefused(t *testing.T) {
	needDocker(t)
	p := newProject(t, tree{"Dockerfile": scratch + "COPY app /\n", "app": programFor(243)}, native)
	require.NoError(t, os.Chmod(filepath.Join(p.dir, "app"), 0o755))
	_, err := p.try(here, Options{})
	require.ErrorContains(t, err, "its program /app is for riscv64")
	require.Zero(t, p.pushes)
}

func TestPreviewsShareATag(t *testing.T) {
	needDocker(t)
	p := newProject(t, tree{"Dockerfile": scratch + "COPY f /\n"}, native)
	for _, name := range []string{"pr-1", "pr-2"} {
		tree{"f": name}.write(t, p.dir)
		p.stack = stackOf(here)
		p.stack.Name = name
		_, err := Run(t.Context(), &p.memory, p.stack, Options{Dir: p.dir, Log: p})
		require.NoError(t, err)
	}
	tags := mustRun(t, "docker", "image", "ls", "--format", "{{.Repository}}", "--filter", "label=orch.test="+stackName)
	require.Equal(t, 1, strings.Count(tags, repository))
}

// A tool that lacks a feature must say so.
func TestContextsSSHAndCaches(t *testing.T) {
	needDocker(t)
	p := newProject(t, tree{"app/Dockerfile": scratch + "COPY Dockerfile /\n"}, native)
	b := &api.BuildSpec{
		Context: "app", CacheFrom: []string{"type=local,src=cache"}, CacheTo: []string{"type=local,dest=cache"},
	}
	p.run(b, Options{})
	if !strings.Contains(p.log.String(), "building without --cache-to") {
		require.FileExists(t, filepath.Join(p.dir, "cache/index.json"))
	}

	t.Setenv("SSH_AUTH_SOCK", "")
	_, err := p.try(&api.BuildSpec{Context: "app", Ssh: []string{"default"}}, Options{Rebuild: true})
	require.ErrorContains(t, err, "it needs an SSH agent")

	b.Contexts = map[string]string{"lib": "lib"}
	for _, content := range []string{"one", "two"} {
		p.writeAtFixedTime(tree{"app/Dockerfile": scratch + "COPY --from=lib f /\n", "lib/f": content})
		if _, err := p.try(b, Options{}); err != nil {
			require.NotContains(t, mustRun(t, "docker", "build", "--help"), "--build-context", p.log.String())
			require.Regexp(t, "need BuildKit|with buildx", err)
			return
		}
		require.Contains(t, p.deployed(b)["f"], content)
	}
}
