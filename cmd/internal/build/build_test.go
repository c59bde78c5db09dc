package build

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/push"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/imagearchive"
	"orch/internal/testneed"
)

// memory is a Store that follows the comments of engine/api/image.proto.
type memory struct {
	stack     *api.StackSpec
	platforms []string
	images    []*api.Image    // newest first
	files     map[string]tree // by the id of an image
	pushes    int
	isLost    bool // no engine has the layers
}

func (m *memory) Find(_ context.Context, sources map[string]string) (map[string]*api.FoundImages, error) {
	all := map[string]*api.FoundImages{}
	for _, b := range spec.Builds(m.stack) {
		found := &api.FoundImages{Key: b.Key, Platforms: m.platforms}
		for _, image := range m.images {
			if slices.Contains(image.Sources, sources[b.Key]) && withPlatform(found.Images, image.Platform) == nil {
				found.Images = append(found.Images, image)
			}
		}
		all[b.Key] = found
	}
	return all, nil
}

func (m *memory) Push(_ context.Context, _ string, image *imagearchive.Image, sources []string) (*api.Image, error) {
	m.pushes, m.isLost = m.pushes+1, false
	m.images = slices.Insert(m.images, 0, &api.Image{
		Id: image.ID, Platform: image.Platform, Config: image.JSON, Sources: sources, PushedAt: timestamppb.Now(),
	})
	files, err := filesOf(image)
	m.files[image.ID] = files
	return m.images[0], err
}

func (m *memory) Tag(_ context.Context, image *api.Image, sources []string) (*api.Image, error) {
	if m.isLost {
		return nil, push.ErrLayersMissing
	}
	image.Sources = append(image.Sources, sources...)
	return image, nil
}

const native = "linux/" + runtime.GOARCH

var stackName = "test-" + strings.ToLower(rand.Text())

func stackOf(b *api.BuildSpec) *api.StackSpec {
	return &api.StackSpec{Name: stackName, Services: []*api.ServiceSpec{{Name: "web", Task: &api.TaskSpec{Build: b}}}}
}

// A project is a folder with a cluster.
type project struct {
	*testing.T
	memory
	dir     string
	log     bytes.Buffer
	onWrite func(log string) // nil: nothing
}

func newProject(t *testing.T, files tree, platforms ...string) *project {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	m := memory{platforms: platforms, files: map[string]tree{}}
	return &project{T: t, memory: m, dir: files.write(t, t.TempDir())}
}

func (p *project) Write(b []byte) (int, error) {
	p.log.Write(b)
	if p.onWrite != nil {
		p.onWrite(p.log.String())
	}
	return len(b), nil
}

func (p *project) try(b *api.BuildSpec, o Options) ([]Result, error) {
	p.log.Reset()
	p.stack, o.Dir, o.Log = stackOf(b), p.dir, p
	return Run(p.Context(), &p.memory, p.stack, o)
}

func (p *project) run(b *api.BuildSpec, o Options) Result {
	p.Helper()
	results, err := p.try(b, o)
	require.NoError(p, err, p.log.String())
	require.Len(p, results, 1)
	return results[0]
}

// needDocker skips a test without Docker, and removes the images that have the label of this process afterward.
func needDocker(t *testing.T) {
	testneed.Time(t)
	testneed.That(t, "Docker", docker{}.check(t.Context()))
	t.Cleanup(func() {
		ids, err := docker{}.output(context.Background(), "image", "ls", "-aq", "--filter",
			"label=orch.test="+stackName)
		require.NoError(t, err)
		// Some go with their children.
		_ = exec.Command("docker", append([]string{"image", "rm", "--force"}, strings.Fields(ids)...)...).Run()
	})
}

func TestDocker(t *testing.T) {
	needDocker(t)
	dockerfile := "FROM scratch AS web\nLABEL orch.test=" + stackName + "\nARG FILE\nCOPY $FILE /app\n" +
		"FROM web\nCOPY absent /\n"
	p := newProject(t, tree{"web.dockerfile": dockerfile, "app/main": "1", "app/.git/index": "1"}, native)
	b := &api.BuildSpec{
		Context: "app", Dockerfile: "../web.dockerfile", Target: "web", Args: map[string]string{"FILE": "main"},
	}
	in, err := locate(p.dir, b)
	require.NoError(t, err)
	tag := cacheTag(in, native)

	require.Equal(t, []string{native}, p.run(b, Options{DryRun: true}).Unbuilt)
	require.Zero(t, p.pushes)

	first := p.run(b, Options{})
	require.Equal(t, []string{native}, first.Built)
	require.Contains(t, p.log.String(), "app/.dockerignore:\n  .git\n")
	tags, err := docker{}.output(t.Context(), "image", "inspect", "--format", "{{.RepoTags}}", tag)
	require.NoError(t, err)
	require.Equal(t, "["+tag+"]", tags, "the temporary tag is removed")

	t.Run("an unchanged source needs no Docker", func(t *testing.T) {
		t.Setenv("PATH", t.TempDir())
		again := p.run(b, Options{})
		require.Empty(t, again.Built)
		require.Equal(t, Table([]Result{first}), Table([]Result{again}))
		_, err := p.try(b, Options{Rebuild: true})
		require.ErrorContains(t, err, "install Docker")
	})

	tree{"app/unused": ""}.write(t, p.dir)
	require.Equal(t, first.Images, p.run(b, Options{}).Images, "Docker's cache has the image")
	require.Empty(t, p.run(b, Options{}).Built, "the new source was recorded")
	named := &api.BuildSpec{Image: tag}
	require.Equal(t, first.Images, p.run(named, Options{}).Images)
	require.Equal(t, 1, p.pushes, "a known image isn't saved")

	p.isLost = true
	require.Equal(t, first.Images[0].Id, p.run(named, Options{Rebuild: true}).Images[0].Id)
	require.Equal(t, 2, p.pushes)

	p.platforms = []string{native, "linux/s390x"}
	_, err = p.try(named, Options{})
	require.ErrorContains(t, err, "the image is for "+native+", but linux/s390x is needed")
	p.platforms = []string{native}

	tree{"app/main": "2"}.write(t, p.dir)
	p.onWrite = func(log string) {
		if strings.Contains(log, "Building") {
			p.onWrite = nil
			tree{"app/main": "3"}.write(t, p.dir)
		}
	}
	require.NotEqual(t, first.Images[0].Id, p.run(b, Options{}).Images[0].Id)
	require.Contains(t, p.log.String(), "changed during the build")
	tree{"app/main": "2"}.write(t, p.dir)
	require.NotEmpty(t, p.run(b, Options{DryRun: true}).Unbuilt, "the image of 3 isn't that of 2")

	_, err = p.try(b, Options{Builders: Builders{native: "unix://" + filepath.Join(p.dir, "none.sock")}})
	require.Regexp(t, "the builder does not answer|Podman ignores --builder", fmt.Sprint(err, &p.log))

	_, err = p.try(&api.BuildSpec{Image: repository + ":" + stackName}, Options{})
	require.ErrorContains(t, err, "Build or pull")

	pushes := p.pushes
	b.Target = ""
	_, err = p.try(b, Options{})
	require.ErrorContains(t, err, "`docker build` failed")
	require.Contains(t, p.log.String(), "absent")
	require.Equal(t, pushes, p.pushes)
}

func TestSecretWithoutValue(t *testing.T) {
	t.Setenv("TOKEN", "")
	p := newProject(t, tree{"Dockerfile": ""}, "linux/amd64")
	_, err := p.try(&api.BuildSpec{Context: ".", Secrets: []*api.BuildSecret{{Id: "a", Env: "TOKEN"}}}, Options{})
	require.ErrorContains(t, err, "set the variable TOKEN")
}

// archiveOf returns images without layers, in the layout of the Docker Image Specification v1.2.
func archiveOf(t *testing.T, architectures ...string) string {
	var out bytes.Buffer
	var list []string
	w := tar.NewWriter(&out)
	add := func(name, content string) {
		require.NoError(t, w.WriteHeader(&tar.Header{Name: name, Size: int64(len(content))}))
		_, err := w.Write([]byte(content))
		require.NoError(t, err)
	}
	for i, arch := range architectures {
		add(fmt.Sprint(i), fmt.Sprintf(`{"os": "linux", "architecture": %q, "author": "%d"}`, arch, i))
		list = append(list, fmt.Sprintf(`{"Config": "%d"}`, i))
	}
	add("manifest.json", "["+strings.Join(list, ",")+"]")
	require.NoError(t, w.Close())
	return out.String()
}

func TestCommand(t *testing.T) {
	both := []string{"linux/amd64", "linux/arm64"}
	files := tree{
		"linux/amd64": archiveOf(t, "amd64"), "linux/arm64": archiveOf(t, "arm64"),
		"both": archiveOf(t, "amd64", "arm64"), "twice": archiveOf(t, "amd64", "amd64"),
	}
	for script, want := range map[string]struct{ log, err string }{
		`cat $ORCH_PLATFORM`: {},
		`echo copying; cp $ORCH_PLATFORM "$ORCH_IMAGE_ARCHIVE"`: {log: "copying\n"},
		`ln -s "$PWD/$ORCH_PLATFORM" "$ORCH_IMAGE_ARCHIVE"`:     {},
		`mkdir once && cat both`:                                {},
		`cat linux/amd64`:                                       {err: "is for linux/amd64, but linux/arm64 is needed"},
		`cat twice`:                                             {err: "holds 2 images for linux/amd64"},
		`echo done`:                                             {err: "it wrote no file $ORCH_IMAGE_ARCHIVE"},
		`cat both; echo broken >&2; exit 7`:                     {log: "broken\n", err: "exit status 7"},
	} {
		t.Run(script, func(t *testing.T) {
			p := newProject(t, files, both...)
			results, err := p.try(&api.BuildSpec{Command: []string{"sh", "-c", script}}, Options{})
			if want.err != "" {
				require.ErrorContains(t, err, want.err)
			} else {
				require.NoError(t, err)
				require.Equal(t, both, results[0].Built)
			}
			require.Contains(t, p.log.String(), want.log)
			require.NotContains(t, p.log.String(), "manifest.json")
			dir, err := spoolDir()
			require.NoError(t, err)
			left, err := os.ReadDir(dir)
			require.NoError(t, err)
			require.Empty(t, left)
		})
	}
}

func TestCommandIsNotRun(t *testing.T) {
	p := newProject(t, nil, "linux/amd64")
	b := &api.BuildSpec{Command: []string{"touch", "ran"}}
	require.NotEmpty(t, p.run(b, Options{DryRun: true}).Unbuilt)
	b.Within = "pkg"
	_, err := p.try(b, Options{})
	require.ErrorContains(t, err, "can't run commands")
	require.NoFileExists(t, filepath.Join(p.dir, "ran"))
}

func TestCommandsRunBeforeSourcesAreHashed(t *testing.T) {
	p := newProject(t, tree{"image": archiveOf(t, "amd64")}, "linux/amd64")
	p.stack = stackOf(&api.BuildSpec{Context: "generated"})
	p.stack.Services = append(p.stack.Services, &api.ServiceSpec{Name: "tool", Task: &api.TaskSpec{
		Build: &api.BuildSpec{Command: []string{"sh", "-c", "mkdir generated; cat image"}},
	}})
	_, err := Run(t.Context(), &p.memory, p.stack, Options{Dir: p.dir, Log: p})
	require.ErrorContains(t, err, "Dockerfile", "the context exists by then, and lacks only that")
	require.DirExists(t, p.dir+"/generated")
}

func TestOnlyTheSecretsOfABuildGetTheProjectsVariables(t *testing.T) {
	t.Setenv("IN_SHELL", "shell")
	t.Setenv("IN_FILE", "")
	j := &job{Build: &spec.Build{}}
	j.Spec = &api.BuildSpec{Secrets: []*api.BuildSecret{{Id: "a", Env: "IN_SHELL"}, {Id: "b", Env: "IN_FILE"}}}
	j.Variables = map[string]string{"IN_SHELL": "file", "IN_FILE": "file", "OF_ANOTHER_BUILD": "file"}
	d := j.docker("linux/amd64")
	require.NoError(t, d.checkSecrets(&inputs{spec: j.Spec}))
	require.Subset(t, d.command(t.Context()).Environ(), []string{"IN_SHELL=shell", "IN_FILE=file"})
	require.NotContains(t, d.command(t.Context()).Env, "OF_ANOTHER_BUILD=file")
}
