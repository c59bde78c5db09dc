package docker_test

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/volume"
	"github.com/docker/docker/client"

	"orch/agent/runtime/docker"
	"orch/agent/runtime/runtimetest"
	"orch/agent/task"
	"orch/agent/worker"
	"orch/engine/api"
	"orch/internal/testneed"
)

var _ worker.Runtime = (*docker.Runtime)(nil)

// daemon returns a client of Docker after importing an image with the suite's program, and other programs of this host.
func daemon(t testing.TB, programs ...string) (c *client.Client, cluster, ref, secrets string) {
	testneed.Time(t)
	c, err := client.NewClientWithOpts(client.FromEnv, client.WithAPIVersionNegotiation())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_, err = c.Ping(t.Context())
	testneed.That(t, "a Docker daemon", err)
	prog, err := os.ReadFile(runtimetest.Build(t))
	if err != nil {
		t.Fatal(err)
	}
	if secrets, err = os.MkdirTemp("/dev/shm", "orch-test-"); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(secrets, 0o711); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(secrets) })
	cluster = filepath.Base(secrets)
	ref = cluster + "-suite:1"
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	_ = w.WriteHeader(&tar.Header{Name: "prog", Mode: 0o755, Size: int64(len(prog))})
	_, _ = w.Write(prog)
	if os.Geteuid() != 0 { // such an agent signals commands from inside their container
		programs = append(programs, "sh", "grep")
	}
	addPrograms(t, w, programs...)
	w.Close()
	out, err := c.ImageImport(t.Context(), image.ImportSource{Source: &b, SourceName: "-"}, ref, image.ImportOptions{})
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, out)
	out.Close()
	t.Cleanup(func() {
		if _, err := c.ImageRemove(context.Background(), ref, image.RemoveOptions{Force: true}); err != nil {
			t.Error(err)
		}
	})
	return c, cluster, ref, secrets
}

// addPrograms adds programs of this host, with their libraries, to the archive of an image.
func addPrograms(t testing.TB, w *tar.Writer, names ...string) {
	var paths []string
	for _, name := range names {
		program, err := exec.LookPath(name)
		if err != nil {
			t.Fatal(err)
		}
		needs, _ := exec.Command("ldd", program).Output() // fails for a static program
		paths = append(append(paths, program), regexp.MustCompile(`/\S+`).FindAllString(string(needs), -1)...)
	}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		_ = w.WriteHeader(&tar.Header{Name: path[1:], Mode: 0o755, Size: int64(len(content))})
		_, _ = w.Write(content)
	}
}

func open(t testing.TB, cluster, secrets string) *docker.Runtime {
	rt, err := docker.New(docker.Config{Cluster: cluster, Node: "n1", SecretsDir: secrets})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { rt.Close() })
	rt.SetMinResolveTimeout(2 * time.Minute)
	return rt
}

func TestConformance(t *testing.T) {
	c, cluster, ref, secrets := daemon(t)
	runtimetest.Run(t, runtimetest.Fixture{
		Cluster: cluster, Image: ref, Prog: "/prog", Root: true, Args: []string{cluster, secrets},
		New: func(t *testing.T) worker.Runtime { return open(t, cluster, secrets) },
		Left: func(t *testing.T) (left []string) {
			ours := filters.NewArgs(filters.Arg("label", "orch.cluster="+cluster))
			containers, err1 := c.ContainerList(t.Context(), container.ListOptions{All: true, Filters: ours})
			networks, err2 := c.NetworkList(t.Context(), network.ListOptions{Filters: ours})
			volumes, err3 := c.VolumeList(t.Context(), volume.ListOptions{Filters: ours})
			if err1 != nil || err2 != nil || err3 != nil {
				t.Fatal(err1, err2, err3)
			}
			for _, x := range containers {
				left = append(left, fmt.Sprint(x.Names))
			}
			for _, x := range networks {
				left = append(left, x.Name)
			}
			for _, x := range volumes.Volumes {
				left = append(left, x.Name)
			}
			files, _ := filepath.Glob(secrets + "/*")
			return append(left, files...)
		},
	})
}

// A new volume gets the content and owner of the image's directory at its path, as with Docker itself.
func TestVolumeOfTheImagesUser(t *testing.T) {
	c, cluster, ref, secrets := daemon(t)
	config := &container.Config{Image: ref, Cmd: []string{"/prog"}}
	made, err := c.ContainerCreate(t.Context(), config, nil, nil, nil, "")
	if err != nil {
		t.Fatal(err)
	}
	defer c.ContainerRemove(context.Background(), made.ID, container.RemoveOptions{Force: true})
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	_ = w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: "data", Mode: 0o700, Uid: 70, Gid: 70})
	w.Close()
	if err := c.CopyToContainer(t.Context(), made.ID, "/", &b, container.CopyToContainerOptions{}); err != nil {
		t.Fatal(err)
	}
	owned := cluster + "-owned:1"
	if _, err := c.ContainerCommit(t.Context(), made.ID, container.CommitOptions{Reference: owned}); err != nil {
		t.Fatal(err)
	}
	defer c.ImageRemove(context.Background(), owned, image.RemoveOptions{Force: true})

	rt := open(t, cluster, secrets)
	defer rt.Prune(context.Background(), nil, true)
	for owner, want := range map[string]string{"": "mode=700 uid=70 ", "71": "mode=700 uid=71 "} {
		run := &task.Task{
			ID: "suite/owned" + owner + ".1#1", Cluster: cluster, Stack: "suite", Service: "owned", Version: "v1",
			Volumes:  []*api.VolumeSpec{{Name: "data" + owner, OnRemove: "delete", Owner: owner}},
			Networks: []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "default"}}},
			Spec: &api.TaskSpec{
				Runtime: "docker", Image: owned, Pull: "never", Entrypoint: []string{"/prog", "stat=/data"},
				Mounts: []*api.Mount{{Type: "volume", Source: "data" + owner, Target: "/data"}},
			},
		}
		defer rt.Remove(context.Background(), run.ID)
		if out := output(t, rt, run); !strings.HasPrefix(out, want) {
			t.Errorf("with owner %q: %q; want %q", owner, out, want)
		}
	}
}

// output runs a task to its end and returns its lines without separators.
func output(t *testing.T, rt *docker.Runtime, run *task.Task) (out string) {
	t.Helper()
	if err := rt.Prepare(t.Context(), run, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := rt.Start(t.Context(), run); err != nil {
		t.Fatal(err)
	}
	if _, err := rt.Wait(t.Context(), run.ID); err != nil {
		t.Fatal(err)
	}
	err := rt.Logs(t.Context(), run.ID, task.LogOptions{Tail: -1}, func(l task.Line) error {
		out += string(l.Text)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}
