package simulate_test

import (
	"strings"
	"testing"
	"time"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
)

func TestLoss(t *testing.T) {
	w := simtest.New()
	must := func(err error) {
		if err != nil {
			t.Helper()
			t.Fatal(err)
		}
	}
	service := func(name string, n int32, task *api.TaskSpec) *api.ServiceSpec {
		task.Runtime = "docker"
		return &api.ServiceSpec{Name: name, Mode: "replicated", Replicas: n, Task: task}
	}
	must(w.NodeUp(&api.Node{Id: "a"}))
	_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{
		service("web", 2, &api.TaskSpec{Image: "v1"}),
		service(
			"db",
			1,
			&api.TaskSpec{Image: "v1", Mounts: []*api.Mount{{Type: "volume", Source: "data", Target: "/d"}}},
		),
	}, Volumes: []*api.VolumeSpec{{Name: "data"}}}, "run")
	must(err)
	must(w.Advance(time.Minute))
	loss := func() string {
		t.Helper()
		before := w.State.View().Index()
		tasks, takes, err := simulate.Loss(t.Context(), w.State.View(), "a", nil, w.Now)
		must(err)
		if w.State.View().Index() != before {
			t.Error("the cluster itself has changed")
		}
		text := takes.String()
		for _, x := range tasks {
			text += "; " + x.Replaces + " -> " + x.Node + x.Reason
		}
		return text
	}
	if got := loss(); strings.Contains(got, "-> a") || strings.Count(got, "; ") != 3 {
		t.Errorf("with one node: %s", got)
	}
	must(w.NodeUp(&api.Node{Id: "b"}))
	got := loss()
	for _, want := range []string{
		"2s; ", "app/web.1#1 -> b;", "app/web.2#1 -> b",
		`app/db.1#1 -> node "a", which holds volume "app/data", is down`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("with two nodes: %s, want %s", got, want)
		}
	}
}

// A plan names the node of the new task, also after the old one has stopped.
func TestPlannedNode(t *testing.T) {
	w := simtest.New()
	for _, id := range []string{"a", "b"} {
		if err := w.NodeUp(&api.Node{Id: id}); err != nil {
			t.Fatal(err)
		}
	}
	release := func(node string) *api.StackSpec {
		return &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
			Name: "web", Mode: "replicated", Replicas: 1, Task: &api.TaskSpec{Runtime: "docker", Image: "on-" + node},
			Placement: &api.Placement{Constraints: []string{"node.id==" + node}}, Update: &api.RolloutPolicy{},
		}}}
	}
	if _, err := w.Apply(release("a"), "run"); err != nil {
		t.Fatal(err)
	}
	if err := w.Advance(time.Minute); err != nil {
		t.Fatal(err)
	}
	next := release("b")
	put := &api.PutRelease{
		Release: &api.Release{Stack: "app", Spec: next}, Versions: map[string]string{"web": "new"}, BaseRelease: 1,
	}
	_, tasks, _, err := simulate.Ahead(t.Context(), w.State.View(), put, w.Strategy, w.Now)
	if err != nil || len(tasks) != 1 || tasks[0].Node != "b" {
		t.Errorf("got %v, %v", tasks, err)
	}
}
