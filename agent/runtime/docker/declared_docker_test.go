package docker_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"

	"orch/agent/task"
	"orch/engine/api"
)

// What an image declares holds unless the task says otherwise. Docker doesn't run its health check: the agent does.
func TestWhatAnImageDeclares(t *testing.T) {
	c, cluster, ref, secrets := daemon(t)
	made, err := c.ContainerCreate(t.Context(), &container.Config{
		Image: ref, Entrypoint: []string{"/prog"}, Cmd: []string{"wait"}, StopSignal: "SIGUSR1",
		Volumes:     map[string]struct{}{"/data": {}},
		Healthcheck: &container.HealthConfig{Test: []string{"CMD-SHELL", "check"}, Retries: 2},
	}, nil, nil, nil, "")
	if err != nil {
		t.Fatal(err)
	}
	defer c.ContainerRemove(context.Background(), made.ID, container.RemoveOptions{Force: true, RemoveVolumes: true})
	full := cluster + "-full:1"
	if _, err := c.ContainerCommit(t.Context(), made.ID, container.CommitOptions{Reference: full}); err != nil {
		t.Fatal(err)
	}
	defer c.ImageRemove(context.Background(), full, image.RemoveOptions{Force: true})

	rt := open(t, cluster, secrets)
	defer rt.Prune(context.Background(), nil, true)
	for signal, want := range map[string]string{
		api.StopByImage: "bye user defined signal 1", api.StopByTerm: "bye terminated",
	} {
		run := &task.Task{
			ID: "suite/" + signal + ".1#1", Cluster: cluster, Stack: "suite", Service: "full", Version: "v1",
			Networks: []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "default"}}},
			Spec:     &api.TaskSpec{Runtime: "docker", Image: full, Pull: "never", StopSignal: signal},
		}
		defer rt.Remove(context.Background(), run.ID)
		if err := rt.Prepare(t.Context(), run, nil); err != nil {
			t.Fatal(err)
		}
		o, err := rt.Start(t.Context(), run)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(o.Health.GetCommand(), []string{"/bin/sh", "-c", "check"}) || o.Health.Retries != 2 ||
			!slices.Equal(o.Unmounted, []string{"/data"}) {
			t.Errorf("observed %+v", o)
		}
		is, err := c.ContainerInspect(t.Context(), o.RuntimeID)
		if err != nil || is.State.Health != nil || len(is.Mounts) != 1 {
			t.Fatalf("its health in Docker is %+v, its mounts are %v, %v", is.State.Health, is.Mounts, err)
		}
		var last string
		err = rt.Logs(t.Context(), run.ID, task.LogOptions{Follow: true, Tail: -1}, func(l task.Line) error {
			if last = string(l.Text); last == "ready" {
				return rt.Stop(t.Context(), run)
			}
			return nil
		})
		if err != nil || last != want {
			t.Errorf("with %s, it ended with %q, %v; want %q", signal, last, err, want)
		}
		if err := rt.Remove(t.Context(), run.ID); err != nil {
			t.Error(err)
		}
		if _, err := c.VolumeInspect(t.Context(), is.Mounts[0].Name); err == nil {
			t.Error("its volume is left")
		}
		run.Spec.KeepImageVolumes = true
		if _, err := rt.Start(t.Context(), run); err == nil || !strings.Contains(err.Error(), "VOLUME /data") {
			t.Errorf("a task that is to keep its data, but has no mount for it: %v", err)
		}
	}
}
