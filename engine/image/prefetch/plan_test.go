package prefetch

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
)

func id(digit string) string { return "sha256:" + strings.Repeat(digit, 64) }

func service(name, amd64, arm64 string, constraints ...string) *api.ServiceSpec {
	return &api.ServiceSpec{
		Name: name, Mode: api.ModeGlobal, Placement: &api.Placement{Constraints: constraints},
		Update: &api.RolloutPolicy{Monitor: durationpb.New(time.Second)},
		Task: &api.TaskSpec{
			Runtime: api.RuntimeDocker, Image: "build:" + name, Build: &api.BuildSpec{Context: name},
			Images: []*api.PlatformImage{
				{Platform: "linux/amd64", Id: id(amd64)}, {Platform: "linux/arm64", Id: id(arm64)},
			},
		},
	}
}

func TestNodesOfChangedServicesLoadTheirImagesOnce(t *testing.T) {
	w := simtest.New()
	for name, arch := range map[string]string{"a": "amd64", "b": "arm64", "c": "amd64"} {
		require.NoError(t, w.NodeUp(&api.Node{Id: name, Facts: &api.NodeFacts{Os: "linux", Arch: arch}}))
	}
	release := func(amd64, arm64 string) {
		s := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{
			service("db", "1", "2"), service("web", amd64, arm64, "node.hostname != c"),
		}}
		require.NoError(t, w.PushImages(s))
		_, err := w.Apply(s, "run")
		require.NoError(t, err)
	}
	release("3", "4")
	require.Empty(t, Plan(w.State.View()), "no node has a task yet")
	require.NoError(t, w.Advance(time.Minute))

	release("5", "6")
	loads := Plan(w.State.View())
	require.Equal(t, []Load{{"a", "app", id("5"), 2}, {"b", "app", id("6"), 2}}, loads)
	_, sent := unsent(loads[:1], nil)
	queries, _ := unsent(loads, sent)
	require.Len(t, queries, 1)
	require.Equal(t, id("6"), queries["b"].Images[0].Id)

	require.NoError(t, w.Advance(time.Minute))
	require.Empty(t, Plan(w.State.View()), "the release has ended")
}
