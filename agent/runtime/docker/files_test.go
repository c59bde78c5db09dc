package docker_test

import (
	"archive/tar"
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
)

// The user that an image names gets its private files, but their folder on the host stays the agent's.
func TestFilesOfTheImagesUser(t *testing.T) {
	c, cluster, ref, secrets := daemon(t)
	made, err := c.ContainerCreate(t.Context(), &container.Config{Image: ref, Cmd: []string{"/prog"}},
		nil, nil, nil, "")
	if err != nil {
		t.Fatal(err)
	}
	defer c.ContainerRemove(context.Background(), made.ID, container.RemoveOptions{Force: true})
	const passwd = "app:x:70:71::/:/prog\n"
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	_ = w.WriteHeader(&tar.Header{Name: "etc/passwd", Mode: 0o644, Size: int64(len(passwd))})
	_, _ = w.Write([]byte(passwd))
	w.Close()
	if err := c.CopyToContainer(t.Context(), made.ID, "/", &b, container.CopyToContainerOptions{}); err != nil {
		t.Fatal(err)
	}
	named := container.CommitOptions{Reference: cluster + "-named:1", Changes: []string{"USER app"}}
	if _, err := c.ContainerCommit(t.Context(), made.ID, named); err != nil {
		t.Fatal(err)
	}
	defer c.ImageRemove(context.Background(), named.Reference, image.RemoveOptions{Force: true})

	rt := open(t, cluster, secrets)
	defer rt.Prune(context.Background(), nil, true)
	run := &task.Task{
		ID: "suite/named.1#1", Cluster: cluster, Stack: "suite", Service: "named", Version: "v1",
		Networks: []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "default"}}},
		Files:    []*api.TaskFile{{Name: "key", Path: "/key", Mode: 0o400, Content: []byte("mine"), Secret: true}},
		Spec: &api.TaskSpec{
			Runtime: "docker", Image: named.Reference, Pull: "never",
			Entrypoint: []string{"/prog", "stat=/key", "cat=/key"},
		},
	}
	defer rt.Remove(context.Background(), run.ID)
	if out, want := output(t, rt, run), "mode=400 uid=70 fs=1021994mine"; out != want {
		t.Errorf("got %q, want %q", out, want)
	}
	dir := filepath.Join(secrets, taskfiles.FolderName(run.ID))
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 || !taskfiles.IsOwn(dir) {
		t.Errorf("the folder is open to other users of the host: %+v, %v", info, err)
	}
}
