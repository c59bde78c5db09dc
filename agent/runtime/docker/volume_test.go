package docker_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/volume"
	"github.com/docker/docker/client"

	"orch/agent/runtime/docker"
	"orch/agent/task"
	"orch/engine/api"
)

// shelf is a runtime with a stack of its own, whose volume "data" has the name `name` in Docker.
type shelf struct {
	*testing.T
	c                  *client.Client
	rt                 *docker.Runtime
	stack, image, name string
	secrets            string
	tasks              int
}

func newShelf(t *testing.T) *shelf {
	c, cluster, ref, secrets := daemon(t)
	s := &shelf{T: t, c: c, rt: open(t, cluster, secrets), stack: cluster, image: ref, secrets: secrets}
	s.name = "orch_" + s.stack + "_data"
	t.Cleanup(func() {
		ctx := context.Background()
		s.check(s.rt.Prune(ctx, nil, true))
		for _, name := range s.names() {
			s.check(c.VolumeRemove(ctx, name, true))
		}
	})
	return s
}

func (s *shelf) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// names returns the names of the stack's volumes in Docker.
func (s *shelf) names() (all []string) {
	found, err := s.c.VolumeList(context.Background(),
		volume.ListOptions{Filters: filters.NewArgs(filters.Arg("name", s.name))})
	s.check(err)
	for _, v := range found.Volumes {
		all = append(all, v.Name)
	}
	return all
}

func (s *shelf) create(name string, labels map[string]string) {
	_, err := s.c.VolumeCreate(s.Context(), volume.CreateOptions{Name: name, Labels: labels})
	s.check(err)
}

func (s *shelf) task(stack string, v *api.VolumeSpec) *task.Task {
	s.tasks++
	t := &task.Task{
		ID: fmt.Sprintf("%s/db.%d#1", stack, s.tasks), Cluster: s.stack, Stack: stack, Service: "db", Version: "v1",
		Volumes:  []*api.VolumeSpec{v},
		Networks: []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "none", External: true}}},
		Spec: &api.TaskSpec{
			Runtime: "docker", Image: s.image, Pull: "never", Entrypoint: []string{"/prog", "wait"},
			Mounts: []*api.Mount{{Type: "volume", Source: v.Name, Target: "/data"}},
		},
	}
	s.Cleanup(func() { s.check(s.rt.Remove(context.Background(), t.ID)) })
	return t
}

// start starts a task, and returns the name of the volume that it has got.
func (s *shelf) start(t *task.Task) string {
	s.Helper()
	o, err := s.rt.Start(s.Context(), t)
	s.check(err)
	is, err := s.c.ContainerInspect(s.Context(), o.RuntimeID)
	s.check(err)
	return is.Mounts[0].Name
}

func TestAnUnownedVolumeIsNotPassedOver(t *testing.T) {
	s := newShelf(t)
	s.create(s.name, nil)
	run := s.task(s.stack, &api.VolumeSpec{Name: "data"})
	if err := s.rt.Prepare(t.Context(), run, nil); !strings.Contains(string(task.AsBlocked(err)), "orch volume adopt") {
		t.Errorf("got %v", err)
	}
	all, err := s.rt.Volumes(t.Context())
	s.check(err)
	if !slices.ContainsFunc(all, func(v task.Volume) bool { return v.ID == s.stack+"/data" && v.Unowned }) {
		t.Errorf("volumes: %+v", all)
	}
	run.Claims = map[string]task.Claim{"data": {Adopted: true, Exists: true}}
	if got := s.start(run); got != s.name || len(s.names()) != 1 {
		t.Errorf("it has %s of %q", got, s.names())
	}
}

func TestAVolumeWithASuffixIsFoundByItsLabels(t *testing.T) {
	s := newShelf(t)
	s.create(s.name, map[string]string{"orch.cluster": "another", "orch.volume": s.stack + "/data"})
	run := s.task(s.stack, &api.VolumeSpec{Name: "data"})
	s.check(s.rt.Prepare(t.Context(), run, nil))
	s.check(s.c.VolumeRemove(t.Context(), s.name, false))
	s.create(s.name, nil) // as earlier releases left it
	run.Claims = map[string]task.Claim{"data": {Exists: true}}
	if got := s.start(run); !strings.HasPrefix(got, s.name+"_") {
		t.Errorf("it has %s", got)
	}
}

func TestAnExternalNameGivesAManagedVolumeNoSecondWriter(t *testing.T) {
	s := newShelf(t)
	owner := s.task(s.stack, &api.VolumeSpec{Name: "data"})
	s.start(owner)
	var borrower *task.Task
	for _, stack := range []string{s.stack, "other"} {
		borrower = s.task(stack, &api.VolumeSpec{Name: s.name, External: true})
		_, err := s.rt.Start(t.Context(), borrower)
		if !task.IsHostFault(err) || !strings.Contains(err.Error(), owner.ID) {
			t.Errorf("a writer in stack %s: %v", stack, err)
		}
	}
	reader := s.task("other", &api.VolumeSpec{Name: s.name, External: true})
	reader.Spec.Mounts[0].ReadOnly = true
	s.start(reader)

	s.check(s.rt.Stop(t.Context(), owner))
	if _, err := s.rt.Start(t.Context(), borrower); !task.IsHostFault(err) {
		t.Errorf("a writer between two tasks of the owner: %v", err)
	}
	s.check(s.rt.Remove(t.Context(), owner.ID))
	s.start(borrower)
	if _, err := s.rt.Start(t.Context(), owner); !strings.Contains(string(task.AsBlocked(err)), borrower.ID) {
		t.Errorf("the owner beside another writer: %v", err)
	}
}

func TestAFormerVolumeGetsNoSecondWriter(t *testing.T) {
	s := newShelf(t)
	former := "old_" + s.name // so that the shelf removes it
	s.create(former, nil)
	m := mount.Mount{Type: mount.TypeVolume, Source: former, Target: "/data"}
	old, err := s.c.ContainerCreate(t.Context(),
		&container.Config{Image: s.image, Entrypoint: []string{"/prog", "wait"}},
		&container.HostConfig{
			Mounts: []mount.Mount{m}, NetworkMode: "none",
			RestartPolicy: container.RestartPolicy{Name: container.RestartPolicyAlways},
		}, nil, nil, "")
	s.check(err)
	remove := func() error {
		return s.c.ContainerRemove(context.Background(), old.ID, container.RemoveOptions{Force: true})
	}
	defer remove()
	run := s.task(s.stack, &api.VolumeSpec{Name: "data"})
	run.Claims = map[string]task.Claim{"data": {Adopted: true, Exists: true, Former: former}}
	waits := func(why string) {
		t.Helper()
		if _, err := s.rt.Start(t.Context(), run); !strings.Contains(string(task.AsBlocked(err)), why) {
			t.Fatalf("got %v, want %q", err, why)
		}
	}
	waits("again when Docker restarts")
	s.check(s.c.ContainerStart(t.Context(), old.ID, container.StartOptions{}))
	waits("still writes")
	s.check(remove())
	if got := s.start(run); got != former || len(s.names()) != 1 {
		t.Errorf("it has %s of %q", got, s.names())
	}
}

// A volume may be removed between the check for it and the creation of the container.
func TestDockerDoesNotCreateTheVolumeOfAMount(t *testing.T) {
	s := newShelf(t)
	m := mount.Mount{Type: mount.TypeVolume, Source: s.name, Target: "/data", VolumeOptions: docker.ExistingOnly()}
	made, err := s.c.ContainerCreate(t.Context(), &container.Config{Image: s.image, Entrypoint: []string{"/prog"}},
		&container.HostConfig{Mounts: []mount.Mount{m}}, nil, nil, "")
	if err == nil {
		defer s.c.ContainerRemove(context.Background(), made.ID, container.RemoveOptions{})
	}
	if task.AsBlocked(docker.ExplainRemoved(err)) == "" || len(s.names()) > 0 {
		t.Errorf("got %v, and the volumes %q", err, s.names())
	}
}
