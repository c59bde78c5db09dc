package draft

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/state"
)

// stackOf returns a stack of services such as "db x2 data /srv/x:ro @a near=web max=1 global ext:name". "@a" is a
// constraint for a node.
func stackOf(name string, services ...string) *api.StackSpec {
	stack := &api.StackSpec{Name: name}
	for _, line := range services {
		words := strings.Fields(line)
		svc := &api.ServiceSpec{
			Name: words[0], Mode: api.ModeReplicated, Replicas: 1, Placement: &api.Placement{},
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "x"},
		}
		for i, word := range words[1:] {
			word, readOnly := strings.CutSuffix(word, ":ro")
			word, shared := strings.CutSuffix(word, ":shared")
			word, external := strings.CutPrefix(word, "ext:")
			m := &api.Mount{
				Type: api.MountBind, Source: word, Target: fmt.Sprint("/", i), ReadOnly: readOnly, Shared: shared,
			}
			switch {
			case word == "x2":
				svc.Replicas = 2
			case word == "global":
				svc.Mode, svc.Replicas = api.ModeGlobal, 0
			case word == "max=1":
				svc.Placement.MaxPerNode = 1
			case strings.HasPrefix(word, "near="):
				svc.Placement.Near = word[5:]
			case word[0] == '@':
				svc.Placement.Constraints = []string{"node.hostname == " + word[1:]}
			case word[0] != '/':
				if m.Type = api.MountVolume; spec.DeclaredVolume(stack, word) == nil {
					stack.Volumes = append(stack.Volumes, &api.VolumeSpec{Name: word, External: external})
				}
				fallthrough
			default:
				svc.Task.Mounts = append(svc.Task.Mounts, m)
			}
		}
		stack.Services = append(stack.Services, svc)
	}
	spec.Normalize(stack)
	return stack
}

// clusterOf returns a cluster of the nodes a and b that runs some stacks.
func clusterOf(t *testing.T, stacks ...*api.StackSpec) *simulate.World {
	t.Helper()
	w := simtest.New()
	for _, name := range []string{"a", "b"} {
		succeed(t, w.NodeUp(&api.Node{Id: name, Name: name, Facts: &api.NodeFacts{
			CommandSet: state.CommandSet, Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeDocker}},
		}}))
	}
	for _, stack := range stacks {
		_, err := w.Apply(stack, "run")
		succeed(t, err)
		succeed(t, w.Settle())
	}
	return w
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func check(w *simulate.World, stack *api.StackSpec) (*Draft, error) {
	d := &Draft{Release: &api.Release{Stack: stack.Name, Spec: stack}}
	return d, d.checkData(w.State.View())
}

func TestCheckData(t *testing.T) {
	app := func(services ...string) *api.StackSpec { return stackOf("app", services...) }
	runs := func(all ...*api.StackSpec) []*api.StackSpec { return all }
	spread := runs(app("db data @a", "web other @b"), app("db data", "web other"))
	byName := app("db data")
	byName.Services[0].Placement = &api.Placement{Constraints: []string{"node.name == b"}}
	for name, c := range map[string]struct {
		runs             []*api.StackSpec
		next             *api.StackSpec
		refusal, warning string
	}{
		"unchanged": {runs: spread, next: app("db data", "web other")},
		"a constraint against a volume": {runs: spread, next: app("db data @b"),
			refusal: "volume \"data\" of app/db.1 is on node \"a\", which fails \"node.hostname == b\": " +
				"run `orch volume move app/data b` first"},
		"a constraint against a folder": {runs: runs(app("db /srv @a")), next: app("db /srv @b"),
			refusal: "deploy constraints that let \"db\" run on both nodes, then run `orch volume move app//srv b`, " +
				"or use bind(pin = False)"},
		"a constraint of the service that it replaces": {runs: runs(app("db data @a")), next: app("pg data @b"),
			refusal: "deploy constraints that let \"db\" run on both nodes, then run `orch volume move app/data b`"},
		"a constraint against a volume that others keep": {runs: runs(app("x c:shared @a", "y c:shared @a")),
			next:    app("x c:shared @a", "y c:shared @b"),
			refusal: `"x" needs it there, so keep the constraints, or give this service a volume with another name`},
		"a constraint against one of two copies": {runs: runs(app("x c:shared @a", "y c:shared @b")),
			next:    app("x c:shared @a", "y c:shared @a"),
			refusal: "deploy constraints that let \"y\" run on both nodes, then keep one copy (`orch volume ls` "},
		"the way to merge two copies": {runs: runs(app("x c:shared @a", "y c:shared @b")),
			next: app("x c:shared @a", "y c:shared @a"),
			refusal: "unless it is a database: as root, unpack each copy into one folder with `orch volume export " +
				"app/c --node NODE | tar -x -C FOLDER`, the one on a last so that its files win"},
		"a wait that it runs with already": {runs: runs(app("db data @a"), app("pg data @b")),
			next: app("pg data @b")},
		"an older copy after the global mode": {runs: runs(app("db data @a"), app("db data global @b")),
			next: app("db data"), refusal: `on node "a": choose one with a constraint such as "node.name == b"`},
		"a choice after the global mode": {runs: runs(app("db data @a"), app("db data global @b")),
			next: byName, warning: "some copies are unreachable"},
		"a constraint and a new volume": {runs: spread, next: app("db fresh @b")},
		"a constraint and a new name":   {runs: spread, next: app("pg data @b"), refusal: "of app/pg.1 is on node"},
		"a constraint against the group": {runs: spread, next: app("db data", "dump data:ro dumps", "sync dumps @b"),
			refusal: `volume "data" of app/sync.1 is on node "a"`},
		"near": {runs: spread, next: app("db data near=web", "web other"),
			refusal: `volume "data" of app/db.1 is on node "a", and that of app/web.1 on node "b"`},
		"constraints of a group": {next: app("db data @a", "web data @b"),
			refusal: `"db" and "web" share volume "data", so they have to run on one node, but no node meets all`},
		"constraints that no node meets yet": {next: app("db data @c", "web data")},
		"max_per_node": {next: app("db /srv/x", "web x2 /srv:ro max=1"),
			refusal: "max_per_node = 1"},
		"max_per_node near": {next: app("db x2 data max=1", "web x2 data near=db"),
			refusal: "can't have 2 replicas"},
		"writers that run already": {runs: runs(app("db x2 data")), next: app("db x2 data")},
		"joins two nodes": {runs: spread, next: app("db data", "web other", "dump data:ro other:ro"),
			refusal: "on node \"a\" and volume \"other\" on node \"b\": run `orch volume move app/other a` first"},
		"joins copies": {runs: runs(app("db x2 data")), next: app("db x2 data", "dump data:ro"),
			refusal: `the nodes a and b each have a copy of volume "data"`},
		"joins shared copies": {runs: runs(app("db x2 data:shared")), next: app("db x2 data:shared", "w data:shared"),
			refusal: `the nodes a and b each have a copy of volume "data"`},
		"shared on two nodes": {next: app("x c:shared @a", "y c:shared @b"), refusal: `copies = "per_node"`},
		"shared on two nodes already": {runs: runs(app("x c:shared @a", "y c:shared @b")),
			next: app("x c:shared @a", "y c:shared @b")},
		"a global service elsewhere": {next: app("db data @a", "logs global data:ro @b"),
			refusal: "no node meets the constraints of both"},
		"a global service everywhere": {next: app("db data", "logs global data:ro"), warning: `near = "db"`},
		"a second writer": {runs: spread, next: stackOf("two", "w ext:orch_app_data"),
			refusal: `"orch_app_data" of two/w is volume "app/data", which app/db writes to`},
		"a first writer that comes second": {runs: runs(stackOf("two", "w ext:orch_app_data")), next: app("db data"),
			refusal: `stop stack "two" first`},
		"a second writer that runs already": {runs: runs(app("db data"), stackOf("two", "w ext:orch_app_data")),
			next: stackOf("two", "w ext:orch_app_data"), warning: "a second writer"},
		"a reader of another stack": {runs: spread, next: stackOf("two", "w ext:orch_app_data:ro")},
		"writers that share": {runs: runs(app("db data:shared")),
			next: stackOf("two", "w ext:orch_app_data:shared")},
		"a volume that nothing uses": {runs: runs(app("db data"), app("web")),
			next: stackOf("two", "w ext:orch_app_data")},
	} {
		t.Run(name, func(t *testing.T) {
			d, err := check(clusterOf(t, c.runs...), c.next)
			if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("got refusal %v, want %q", err, c.refusal)
			}
			got := strings.Join(d.Warnings, "\n")
			if (got == "") != (c.warning == "") || !strings.Contains(got, c.warning) {
				t.Errorf("got warning %q, want %q", got, c.warning)
			}
		})
	}
}

// An older release may have placed the services of one volume on two nodes. They start there again.
func TestSpreadStackStaysDeployable(t *testing.T) {
	w := clusterOf(t)
	rows := &api.ChangeVolumes{}
	for i, slot := range []string{"app/db.1", "app/web.1"} {
		n := w.State.View().Nodes()[i]
		rows.Put = append(rows.Put, &api.Volume{
			Id: "app/data", Number: uint64(i + 1), Kind: api.VolumeManaged, Runtime: api.RuntimeDocker, NodeId: n.Id,
			NodeName: n.Name, Slots: []string{slot}, Exists: true, Adopted: true,
		})
		w.PutCopy(n.Name, "orch_app_data", slot)
	}
	_, err := w.Propose(&api.Command{Kind: &api.Command_ChangeVolumes{ChangeVolumes: rows}})
	succeed(t, err)
	for _, when := range []string{"without a stack", "with the stack"} {
		stack := stackOf("app", "db data @a", "web data @b")
		d, err := check(w, stack)
		if err != nil || len(d.Warnings) != 1 || !strings.Contains(d.Warnings[0], "a and b each have a copy") {
			t.Fatalf("%s: got %v with warnings %q", when, err, d.Warnings)
		}
		_, err = w.Apply(stack, "run")
		succeed(t, err)
		succeed(t, w.Settle())
	}
	for _, action := range []string{api.StackStop, api.StackStart} {
		succeed(t, w.SetStack("app", action))
		succeed(t, w.Settle())
	}
	for i, slot := range []string{"app/db.1", "app/web.1"} {
		tasks := w.State.View().TasksIn(slot)
		if last := tasks[len(tasks)-1]; last.NodeId != rows.Put[i].NodeId {
			t.Errorf("%s is on node %q: %v", last.Id, last.NodeId, last.Wait)
		}
	}
}

func TestPlanFindsVolumes(t *testing.T) {
	w := clusterOf(t, stackOf("app", "db data /srv @b"))
	succeed(t, w.SetStack("app", api.StackRemove))
	w.PutCopy("a", "orch_app_found", "operator")
	w.RestartAgent("a")
	succeed(t, w.Settle())
	d, err := check(w, stackOf("app", "db data /srv", "web found", "cache fresh"))
	succeed(t, err)
	d.Changes = spec.Changes(nil, d.Release.Spec)
	plan, err := (&Builder{View: w.State.View}).simulate(t.Context(), d)
	succeed(t, err)
	var got []string
	for _, v := range plan.Volumes {
		got = append(got, fmt.Sprint(v.Name, " on ", v.Node, " unowned=", v.Unowned))
	}
	for _, task := range plan.Tasks {
		if task.Slot != "app/cache.1" {
			got = append(got, task.Slot+" on "+task.Node+task.Reason)
		}
	}
	slices.Sort(got)
	want := []string{
		"/srv on b unowned=false", "app/db.1 on b", "app/web.1 on a", "data on b unowned=false",
		"found on a unowned=true",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
