package control_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
)

// runWeb releases a stack with one replicated service, after changes to that.
func runWeb(t *testing.T, w *simulate.World, replicas int32, change func(*api.ServiceSpec)) {
	t.Helper()
	web := &api.ServiceSpec{
		Name: "web", Mode: api.ModeReplicated, Replicas: replicas,
		Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"},
	}
	if change != nil {
		change(web)
	}
	stack := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web}, Volumes: []*api.VolumeSpec{{Name: "data"}}}
	_, err := w.Apply(stack, "run")
	require.NoError(t, err)
	require.NoError(t, w.Settle())
}

func addNodes(t *testing.T, w *simulate.World, ids ...string) {
	t.Helper()
	for _, id := range ids {
		require.NoError(t, w.NodeUp(&api.Node{Id: id}))
	}
}

// After a power cut all nodes are up, but Docker starts 0.3 s earlier on one of them.
func TestReplicasWaitForDockerOnTheirNodes(t *testing.T) {
	w := simtest.New()
	addNodes(t, w, "a", "b", "c")
	runWeb(t, w, 7, nil)
	require.NoError(t, w.Advance(time.Minute))
	before := w.State.View().LiveByNode("app/web")
	setDocker := func(problem string, nodes ...string) {
		for _, id := range nodes {
			facts := proto.CloneOf(w.State.View().Node(id).Facts)
			facts.Runtimes[0].Error = problem
			require.NoError(t, w.NodeSet(id, &api.SetNode{Facts: facts}))
		}
	}
	setDocker("it is starting", "a", "b", "c")
	for _, task := range w.State.View().Tasks() {
		require.True(t, w.EndTask(task.Id, "it disappeared"))
	}
	require.NoError(t, w.Advance(time.Minute))
	setDocker("", "a")
	require.NoError(t, w.Advance(300*time.Millisecond))
	setDocker("", "b", "c")
	require.NoError(t, w.Settle())
	require.Equal(t, before, w.State.View().LiveByNode("app/web"))
}

// Tasks leave the nodes that lack their image, and those nodes get their share once they have it.
func TestNodesGetReplicasOnceTheyHaveTheImage(t *testing.T) {
	w := simtest.New()
	addNodes(t, w, "a", "b", "c")
	w.Fate = func(task *api.Task) simulate.Fate {
		if task.NodeId == "b" {
			return simulate.Fate{}
		}
		return simulate.Fate{Crash: new(time.Duration), CrashesBeforeReady: true}
	}
	runWeb(t, w, 3, nil)
	require.NoError(t, w.Advance(2*time.Minute))
	require.Equal(t, map[string]int{"b": 3}, w.State.View().LiveByNode("app/web"))

	w.Fate = nil
	runWeb(t, w, 6, nil)
	on := w.State.View().LiveByNode("app/web")
	require.Equal(t, []int{3, 3}, []int{on["b"], on["a"] + on["c"]})
	_, err := w.Rebalance()
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	require.Equal(t, map[string]int{"a": 2, "b": 2, "c": 2}, w.State.View().LiveByNode("app/web"))
}

// A node is reported for having all replicas only if some could move.
func TestOnlyNode(t *testing.T) {
	for name, c := range map[string]struct {
		replicas int32
		change   func(*api.ServiceSpec)
		other    string // the availability of the other node
		want     string
	}{
		"free to move":   {2, nil, api.NodeActive, "a"},
		"one replica":    {1, nil, api.NodeActive, ""},
		"no usable node": {2, nil, api.NodePause, ""},
		"a constraint": {2, func(s *api.ServiceSpec) {
			s.Placement = &api.Placement{Constraints: []string{"node.hostname == a"}}
		}, api.NodeActive, ""},
		"a volume": {2, func(s *api.ServiceSpec) {
			s.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/data"}}
		}, api.NodeActive, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := simtest.New()
			addNodes(t, w, "a")
			runWeb(t, w, c.replicas, c.change)
			require.NoError(t, w.NodeUp(&api.Node{Id: "b", Availability: c.other}))
			v := w.State.View()
			require.Equal(t, int(c.replicas), w.Serving("app/web"))
			require.Equal(t, c.want, schedule.OnlyNode(v, v.Service("app/web"), w.Now))
		})
	}
}

// Rebalance names a service that it can't look at, instead of calling it balanced.
func TestRebalanceNamesWhatItSkips(t *testing.T) {
	w := simtest.New()
	addNodes(t, w, "a")
	runWeb(t, w, 2, nil)
	addNodes(t, w, "b")
	require.True(t, w.SetReady("app/web.1#1", false))
	require.NoError(t, w.Settle())
	moves, skipped := schedule.Rebalance(w.State.View(), "", w.Now)
	require.Empty(t, moves)
	require.Equal(t, map[string]string{"app/web": "not all of its tasks are ready"}, skipped)
}
