package draft

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/engine/volume"
	"orch/engine/volume/place"
)

// withCopies returns the stack "app" with a choice for all of its volumes and folders. The services are as in stackOf.
func withCopies(copies string, services ...string) *api.StackSpec {
	stack := stackOf("app", services...)
	for _, vol := range stack.Volumes {
		vol.Copies = copies
	}
	for _, svc := range stack.Services {
		for _, m := range svc.Task.Mounts {
			if m.Type == api.MountBind && copies != "" {
				svc.FolderCopies = map[string]string{m.Target: copies}
			}
		}
	}
	return stack
}

// runChecked deploys a stack that checkData accepts, lets its tasks write, and returns the warnings. As in a rollback,
// several replicas may write to data without a choice of copies.
func runChecked(t *testing.T, w *simulate.World, stack *api.StackSpec) string {
	t.Helper()
	d := &Draft{Release: &api.Release{Stack: stack.Name, Spec: stack}, isRollback: true, bundle: &api.Bundle{}}
	succeed(t, d.checkData(w.State.View()))
	_, err := w.Apply(stack, "run")
	succeed(t, err)
	succeed(t, w.Advance(time.Minute))
	w.Write()
	succeed(t, w.Advance(time.Minute))
	return strings.Join(d.Warnings, "\n")
}

// nodesOfTasks returns the sorted nodes of the tasks that are wanted, with "-" for one that isn't ready.
func nodesOfTasks(w *simulate.World) string {
	var nodes []string
	for _, task := range w.State.View().Tasks() {
		if state.Wanted(task) && state.Ready(task) {
			nodes = append(nodes, task.NodeId)
		} else if state.Wanted(task) {
			nodes = append(nodes, "-")
		}
	}
	slices.Sort(nodes)
	return strings.Join(nodes, "")
}

func TestCopies(t *testing.T) {
	for _, c := range []struct {
		copies, services, nodes string
		warns                   bool
	}{
		{"", "web x2 data", "ab", true},
		{"", "web x2 data:shared", "ab", true},
		{"", "web x2 /srv", "ab", true},
		{"", "web data", "a", false},
		{"", "web x2 data:ro", "ab", false},
		{"", "web x2 data @b", "bb", false},
		{"", "web x2 data near=db; db own", "aaa", false},
		{"", "web global data", "ab", false},
		{"", "web x2 own-" + api.TaskPlaceholder("slot"), "ab", false},
		{"", "web x2 /run/x", "ab", false},
		{"", "web x2 data:shared; worker data:shared @b", "bbb", false},
		{"", "web data:shared @a; worker data:shared @b", "ab", true},
		{"", "web /srv:shared @a; worker /srv:shared @b", "ab", true},
		{"", "web x2 data:shared max=1; worker data:shared @b", "abb", true},
		{"one", "web x2 data", "aa", false},
		{"one", "web x2 /srv", "aa", false},
		{"per_node", "web x2 data", "ab", false},
		{"per_node", "web data @a; worker data @b", "ab", false},
	} {
		t.Run(c.copies+" "+c.services, func(t *testing.T) {
			w := clusterOf(t)
			warning := runChecked(t, w, withCopies(c.copies, strings.Split(c.services, ";")...))
			require.Equal(t, c.nodes, nodesOfTasks(w))
			if require.Equal(t, c.warns, warning != "", warning); c.warns {
				require.Regexp(t, `copies = "one".*copies = "per_node"`, warning)
			}
			v := w.State.View()
			require.Empty(t, schedule.OnlyNode(v, v.Service("app/web"), w.Now))
			for _, row := range v.Volumes() {
				require.Empty(t, volume.Diagnose(v, row).Problem)
			}
		})
	}
}

func TestCopiesOfADeployedStack(t *testing.T) {
	w := clusterOf(t, withCopies("", "web data"))
	require.Contains(t, runChecked(t, w, withCopies("", "web x2 data")), "2 replicas")
	before := w.ShowRunning()
	require.Empty(t, runChecked(t, w, withCopies("per_node", "web x2 data")))
	require.Equal(t, before, w.ShowRunning(), "stating the layout has restarted a task")
	require.Contains(t, runChecked(t, w, withCopies("", "web data")), "unreachable")
	rows := []*api.Volume{{Id: "app/data", Exists: true, Empty: true}, {Id: "app/data", Exists: true}}
	require.Len(t, place.GroupsOf(withCopies("", "web data")).Warnings(rows), 1, "the remaining copy is empty")

	w = clusterOf(t, withCopies("", "web data"))
	before = w.ShowRunning()
	runChecked(t, w, withCopies("one", "web data"))
	require.Equal(t, before, w.ShowRunning(), "stating the layout has restarted a task")
	runChecked(t, w, withCopies("one", "web x2 data"))
	require.Equal(t, "aa", nodesOfTasks(w))
	succeed(t, w.Move(simulate.Move{Volume: "app/data", To: "b"}))
	succeed(t, w.Advance(time.Hour))
	require.Equal(t, "bb", nodesOfTasks(w))
	_, err := check(w, withCopies("one", "web x2 data max=1"))
	require.ErrorContains(t, err, "max_per_node = 1")
}

// Several copies only become one through the commands that the refusal names.
func TestCopiesBecomeOne(t *testing.T) {
	advice := regexp.MustCompile("`orch volume adopt (\\S+) --node (\\w) --only`")
	for name, c := range map[string]struct{ now, next, nodes string }{
		"in use":      {"web x2 data", "web x2 data", "aa"},
		"scaled away": {"web data", "web x2 data", "aa"},
		"two volumes": {"web x2 data more", "web x2 data more", "aa"},
		"folder":      {"web x2 /srv", "web x2 /srv", "aa"},
		"constrained": {"web x2 data", "web x2 data @b", "bb"},
	} {
		t.Run(name, func(t *testing.T) {
			w := clusterOf(t)
			runChecked(t, w, withCopies("", c.now+" x2"))
			runChecked(t, w, withCopies("", c.now))
			_, err := check(w, withCopies("one", c.next))
			require.ErrorContains(t, err, "orch volume export")
			for _, m := range advice.FindAllStringSubmatch(err.Error(), -1) {
				succeed(t, w.Act(volume.Adopt, &api.VolumeRequest{Volume: m[1], Node: m[2], Only: true}))
				succeed(t, w.Advance(time.Minute))
			}
			require.Empty(t, runChecked(t, w, withCopies("one", c.next)))
			require.Equal(t, c.nodes, nodesOfTasks(w))
			require.NotEmpty(t, w.State.View().TrashedVolumes())
		})
	}
}

// Whether services can share a node may depend on labels. A later change of those doesn't split their one copy.
func TestCopiesWithLabels(t *testing.T) {
	stack := func(worker string) *api.StackSpec {
		s := withCopies("", "web data:shared", worker+" data:shared")
		for _, svc := range s.Services {
			svc.Placement.Constraints = []string{"node.labels." + svc.Name + " == yes"}
		}
		return s
	}
	label := func(w *simulate.World, node, key, value string) {
		succeed(t, w.NodeSet(node, &api.SetNode{Labels: map[string]string{key: value}}))
	}
	for node, want := range map[string]string{"a": "aa", "b": "ab"} {
		w := clusterOf(t)
		label(w, "a", "web", "yes")
		label(w, node, "worker", "yes")
		runChecked(t, w, stack("worker"))
		require.Equal(t, want, nodesOfTasks(w))
		copies := len(w.State.View().Copies("app/data"))
		label(w, "a", "worker", "no")
		label(w, "b", "worker", "yes")
		runChecked(t, w, stack("worker x2"))
		require.Len(t, w.State.View().Copies("app/data"), copies)
	}
}

// A service on another node starts with its own copy, whatever a removed one has left behind.
func TestCopiesOfOtherNodesDontAttract(t *testing.T) {
	w := clusterOf(t)
	runChecked(t, w, withCopies("per_node", "old data @a"))
	runChecked(t, w, withCopies("per_node", "old data @a", "web data @b"))
	runChecked(t, w, withCopies("per_node", "web data @b", "worker data @b"))
	require.Equal(t, "bb", nodesOfTasks(w))
}

// An older release has spread services that can't share a node. Neither advice nor adoption takes a copy from them.
func TestCopiesThatCantBecomeOne(t *testing.T) {
	for _, text := range []string{
		"db data @a; web data @b", "db data:shared @a; web data:shared @b", "db data; web x2 data max=1",
	} {
		t.Run(text, func(t *testing.T) {
			services := strings.Split(text, ";")
			w := clusterOf(t, withCopies("per_node", services...), withCopies("", services...))
			v := w.State.View()
			require.Len(t, v.Copies("app/data"), 2)
			_, err := check(w, withCopies("one", services...))
			require.ErrorContains(t, err, `copies = "per_node"`)
			for _, row := range v.Copies("app/data") {
				require.NotContains(t, advice.Text(advice.On(v, w.Now).ForVolume(row)...), "orch volume adopt")
				request := &api.VolumeRequest{Volume: row.Id, Node: row.NodeName}
				require.Error(t, w.Act(volume.Adopt, request))
				request.Only = true
				require.ErrorContains(t, w.Act(volume.Adopt, request), "without a node")
			}
		})
	}
}

// Builds before 0.1.0 accept another service on a shared volume whose replicas have spread. It joins one of the copies.
func TestCopiesGetASecondService(t *testing.T) {
	w := clusterOf(t)
	runChecked(t, w, withCopies("", "web x2 data:shared"))
	_, err := check(w, withCopies("", "web x2 data", "worker data"))
	require.ErrorContains(t, err, "each have a copy")
	warning := runChecked(t, w, withCopies("", "web x2 data:shared", "worker data:shared"))
	require.Regexp(t, `copies = "per_node".*"one"`, warning)
	require.Equal(t, "aab", nodesOfTasks(w))
}

func TestCopiesOfServicesWithTheSamePort(t *testing.T) {
	w, stack := clusterOf(t), withCopies("per_node", "web data", "admin data")
	for _, svc := range stack.Services {
		svc.Task.HostPorts = []*api.HostPort{{Port: 8080, Target: 80}}
	}
	runChecked(t, w, stack)
	require.Equal(t, "ab", nodesOfTasks(w))
	err := w.Act(volume.Adopt, &api.VolumeRequest{Volume: "app/data", Node: "a", Only: true})
	require.ErrorContains(t, err, "without a node")
}

func TestCopiesDontMergeOnADrainedNode(t *testing.T) {
	w := clusterOf(t)
	runChecked(t, w, withCopies("", "web x2 data"))
	succeed(t, w.NodeSet("a", &api.SetNode{Availability: api.NodeDrain}))
	_, err := check(w, withCopies("one", "web x2 data"))
	require.ErrorContains(t, err, "--node b --only")
	err = w.Act(volume.Adopt, &api.VolumeRequest{Volume: "app/data", Node: "a", Only: true})
	require.ErrorContains(t, err, "without a node")
}

func TestTheCopiesOfAGlobalServiceAreOnlyMergedOnceItIsReplicated(t *testing.T) {
	w := clusterOf(t)
	runChecked(t, w, withCopies("", "web global data"))
	_, err := check(w, withCopies("one", "web x2 data"))
	require.ErrorContains(t, err, "no global service mounts the volume")
	require.NotContains(t, err.Error(), "--only")

	runChecked(t, w, withCopies("per_node", "web x2 data"))
	_, err = check(w, withCopies("one", "web x2 data"))
	require.ErrorContains(t, err, "`orch volume adopt app/data --node a --only`")
}
