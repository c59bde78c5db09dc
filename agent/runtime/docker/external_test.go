package docker_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/volume"

	"orch/agent/task"
	"orch/engine/api"
)

// A task uses an external volume only if it exists and nobody outside the cluster writes to it.
func TestExternalVolume(t *testing.T) {
	c, cluster, ref, secrets := daemon(t)
	rt := open(t, cluster, secrets)
	defer rt.Prune(context.Background(), nil, true)
	name := cluster + "-data"
	run := &task.Task{
		ID: "suite/db.1#1", Cluster: cluster, Stack: "suite", Service: "db", Version: "v1",
		Volumes:  []*api.VolumeSpec{{Name: name, External: true}},
		Networks: []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "default"}}},
		Spec: &api.TaskSpec{
			Runtime: "docker", Image: ref, Pull: "never", Entrypoint: []string{"/prog", "wait"},
			Mounts:     []*api.Mount{{Type: "volume", Source: name, Target: "/data"}},
			ExtraHosts: map[string]string{"old": "10.1.2.3"}, GroupAdd: []string{"44"}, Pid: "host", Ipc: "host",
		},
	}
	has := func() bool { return slices.Contains(rt.Facts(t.Context()).Volumes, name) }
	if err := rt.Prepare(t.Context(), run, nil); !task.IsHostFault(err) || has() {
		t.Errorf("without the volume: %v", err)
	}
	if _, err := c.VolumeCreate(t.Context(), volume.CreateOptions{Name: name}); err != nil {
		t.Fatal(err)
	}
	defer c.VolumeRemove(context.Background(), name, true)
	if f := rt.Facts(t.Context()); !f.ListsVolumes || !has() {
		t.Errorf("the node's volumes are %v", f.Volumes)
	}
	other, err := c.ContainerCreate(t.Context(),
		&container.Config{Image: ref, Entrypoint: []string{"/prog", "wait"}}, &container.HostConfig{
			Mounts: []mount.Mount{{Type: mount.TypeVolume, Source: name, Target: "/data"}},
		}, nil, nil, name+"-user")
	if err != nil {
		t.Fatal(err)
	}
	defer c.ContainerRemove(context.Background(), other.ID, container.RemoveOptions{Force: true})
	if err := c.ContainerStart(t.Context(), other.ID, container.StartOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := rt.Prepare(t.Context(), run, nil); !task.IsHostFault(err) ||
		!strings.Contains(err.Error(), name+"-user") {
		t.Errorf("beside another writer: %v", err)
	}
	if err := c.ContainerRemove(t.Context(), other.ID, container.RemoveOptions{Force: true}); err != nil {
		t.Fatal(err)
	}
	defer rt.Remove(context.Background(), run.ID)
	if err := rt.Prepare(t.Context(), run, nil); err != nil {
		t.Fatal(err)
	}
	o, err := rt.Start(t.Context(), run)
	if err != nil {
		t.Fatal(err)
	}
	is, err := c.ContainerInspect(t.Context(), o.RuntimeID)
	if err != nil {
		t.Fatal(err)
	}
	h := is.HostConfig
	if !slices.Equal(h.ExtraHosts, []string{"old:10.1.2.3"}) || !slices.Equal(h.GroupAdd, []string{"44"}) ||
		!h.PidMode.IsHost() || !h.IpcMode.IsHost() {
		t.Errorf("hosts %v, groups %v, pid %s, ipc %s", h.ExtraHosts, h.GroupAdd, h.PidMode, h.IpcMode)
	}
}
