package operation_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/volume/operation"
)

type services = []*api.ServiceSpec

func TestWhatMovesTogether(t *testing.T) {
	for name, test := range map[string]struct {
		services       services
		volumes, slots string
	}{
		"alone":           {services{service("db", "data"), service("cache", "keys"), service("web")}, "data", "db.1"},
		"a slot's others": {services{service("db", "data", "wal", "/srv/dumps")}, "/srv/dumps data wal", "db.1"},
		"a chain": {
			services{service("a", "data", "x"), service("b", "x", "/srv/y"), service("c", "/srv/y"), service("d", "z")},
			"/srv/y data x", "a.1 b.1 c.1",
		},
		"a job that has never run": {
			services{service("db", "data"), with(service("dump", "data"), nightly)}, "data", "db.1 dump.1",
		},
		"a follower with a volume": {
			services{service("db", "data"), with(service("agent", "state"), near("db"))}, "data state", "agent.1 db.1",
		},
		"an anchor, and its follower without a volume": {
			services{with(service("db", "data"), near("app")), service("app", "x"), with(service("web"), near("app"))},
			"data x", "app.1 db.1 web.1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, test.services...)
			c.move()
			var volumes []string
			for _, row := range operation.Rows(c.view(), c.id) {
				volumes = append(volumes, row.Name())
			}
			slots := strings.ReplaceAll(strings.Join(c.op().Slots, " "), "shop/", "")
			if got := strings.Join(volumes, " "); got != test.volumes || slots != test.slots {
				t.Fatalf("%q and %q move, want %q and %q", got, slots, test.volumes, test.slots)
			}
			c.until("")
			c.expectOutcome(api.OutcomeSucceeded, "")
			for _, task := range c.view().Tasks() {
				if moved := slices.Contains(c.op().Slots, task.SlotId); task.Status.State == running &&
					moved != (task.NodeId == "n2") {
					t.Errorf("%s runs on %s", task.Id, task.NodeId)
				}
			}
		})
	}
}

func TestMoveIsRefused(t *testing.T) {
	node := func(s *api.SetNode) func(*cluster) { return func(c *cluster) { c.setNode(s) } }
	row := func(change func(*api.Volume)) func(*cluster) {
		return func(c *cluster) { c.edit(c.row("data"), change) }
	}
	copyOn := func(n string) func(*cluster) {
		return row(func(v *api.Volume) { v.Number, v.Epoch, v.NodeId, v.NodeName, v.Slots = 2, 0, n, n, nil })
	}
	ssd := func(s *api.ServiceSpec) { s.Placement.Constraints = []string{"node.labels.disk == ssd"} }
	for name, test := range map[string]struct {
		services services
		before   func(*cluster)
		request  operation.MoveRequest
		want     string
	}{
		"a misspelt id":    {request: operation.MoveRequest{Volume: "shop/dta"}, want: `did you mean "shop/data"?`},
		"the wrong source": {request: operation.MoveRequest{From: "n3"}, want: `is on n1, not on node "n3"`},
		"a negative stop":  {request: operation.MoveRequest{MaxStop: -time.Second}, want: "must be positive"},
		"target down":      {before: node(&api.SetNode{Id: "n2", Status: api.NodeDown}), want: `node "n2" is down`},
		"source down":      {before: node(&api.SetNode{Id: "n1", Status: api.NodeDown}), want: `node "n1" is down`},
		"target drained":   {before: node(&api.SetNode{Id: "n2", Availability: api.NodeDrain}), want: "is drained"},
		"no Docker on the source": {
			before: func(c *cluster) { c.must(c.DockerStops("n1")) }, want: `node "n1" can't use runtime`,
		},
		"an old agent": {
			before: node(&api.SetNode{Id: "n2", Facts: &api.NodeFacts{CommandSet: 10}}), want: "runs an older orch",
		},
		"a constraint": {services: services{with(service("db", "data"), ssd)}, want: "disk == ssd"},
		"a constraint of a job": {
			services: services{service("db", "data"), with(with(service("dump", "data"), nightly), ssd)},
			want:     "shop/dump.1 can't run there",
		},
		"no room": {
			services: services{with(service("db", "data"), func(s *api.ServiceSpec) {
				s.Task.Resources = &api.Resources{Memory: 2 << 30}
			})},
			before: node(&api.SetNode{Id: "n2", Facts: &api.NodeFacts{
				Memory: 1 << 30, CommandSet: api.CommandSet, Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeDocker}},
			}}),
			want: "memory",
		},
		"a copy of its own": {
			before:  copyOn("n2"),
			request: operation.MoveRequest{From: "n1"}, want: `"n2" has its own copy`,
		},
		"several copies": {
			before: copyOn("n3"),
			want:   "is on several nodes (n1, n3): choose one with --node",
		},
		"source removed": {before: row(func(v *api.Volume) { v.NodeId = "gone" }), want: "was removed"},
		"missing":        {before: row(func(v *api.Volume) { v.Missing = true }), want: "is missing on node"},
		"unowned":        {before: row(func(v *api.Volume) { v.Unowned = true }), want: "orch volume adopt shop/data"},
		"outdated":       {before: row(func(v *api.Volume) { v.Outdated = true }), want: "may be out of date"},
		"per node":       {before: row(func(v *api.Volume) { v.PerNode = true }), want: "belongs to a global service"},
		"in the trash":   {before: row(func(v *api.Volume) { v.Trash = &api.VolumeTrash{} }), want: "is in the trash"},
		"a tied one is missing": {
			services: services{service("db", "data", "wal")},
			before:   func(c *cluster) { c.edit(c.row("wal"), func(v *api.Volume) { v.Missing = true }) },
			want:     `it is tied to "shop/wal", which is missing`,
		},
		"another stack's folder": {
			services: services{service("db", "data", "/srv/x")},
			before: func(c *cluster) {
				_, err := c.Apply(&api.StackSpec{Name: "blog"}, "run")
				c.must(err)
				c.edit(c.row("/srv/x"), func(v *api.Volume) { v.Id, v.Epoch, v.Slots = "blog//srv/x/up", 0, nil })
			},
			want: `also used by stack "blog"`,
		},
		"another move": {
			before: func(c *cluster) { c.start(c.ask(operation.MoveRequest{To: "n3"})) },
			want:   `to node "n3" is in progress`,
		},
		"a release": {
			before: func(c *cluster) { c.stack.Services[0].Task.Image = "v2"; c.release() },
			want:   `release 2 of stack "shop" is in progress`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, test.services...)
			if test.before != nil {
				test.before(c)
			}
			test.request.To = "n2"
			_, err := c.ask(test.request)
			expectError(t, err, test.want)
		})
	}
}

func TestTargetIsChosen(t *testing.T) {
	c := newCluster(t)
	c.setNode(&api.SetNode{Id: "n2", Availability: api.NodePause})
	if s, err := c.ask(operation.MoveRequest{}); err != nil || s.Operation.Target != "n3" {
		t.Fatalf("got %v, %v; want a move to n3", s, err)
	}
	c.setNode(&api.SetNode{Id: "n3", Status: api.NodeDown})
	_, err := c.ask(operation.MoveRequest{})
	expectError(t, err, `no node can take it: node "n2" is paused`)
	expectError(t, err, `; node "n3" is down`)
}

func TestANearlyFullTargetIsChosenLate(t *testing.T) {
	c := newCluster(t)
	for _, step := range []struct{ full, want string }{{"n2", "n3"}, {"n3", "n2"}} {
		facts := proto.CloneOf(c.State.View().Node(step.full).Facts)
		facts.Runtimes[0].FullFolders = []string{"/var/lib/docker"}
		c.setNode(&api.SetNode{Id: step.full, Facts: facts})
		if s, err := c.ask(operation.MoveRequest{}); err != nil || s.Operation.Target != step.want {
			t.Fatalf("got %v, %v; want a move to %s", s, err, step.want)
		}
	}
}

func TestAskingAgain(t *testing.T) {
	c := newCluster(t)
	c.move()
	requests := []operation.MoveRequest{{To: "n2"}, {From: "n1", To: "n2"}, {From: "n1"}}
	for _, step := range []string{api.VolumeCopy, api.VolumeStart} {
		c.until(step)
		for _, r := range requests {
			if s, err := c.ask(r); err != nil || s.Change != nil || s.Operation.GetId() != c.id {
				t.Errorf("in step %s, %+v returns %v, %v", step, r, s, err)
			}
		}
	}
	c.until("")
	for _, r := range requests {
		if s, err := c.ask(r); err != nil || s.Change != nil || s.Operation != nil {
			t.Errorf("after the move, %+v returns %v, %v", r, s, err)
		}
	}
}

// Its tasks take generation 0 on any node, so they would never get the new one.
func TestAVolumeThatIsNotPinnedGetsNoOperation(t *testing.T) {
	c := newCluster(t)
	c.stack.Volumes[0].Unpinned = true
	c.release()
	c.must(c.Advance(time.Minute))
	_, err := c.ask(operation.MoveRequest{To: "n2"})
	expectError(t, err, "is the same on every node")
	_, err = c.askImport("shop/data", "")
	expectError(t, err, "is the same on every node")
}

// After a restore, the target may hold newer data under the generation that the move has chosen.
func TestAFailedCheckOnlyPurgesWhatTheTargetHasClaimed(t *testing.T) {
	for mark, want := range map[string]int{"": 0, "new": 1} {
		c := newCluster(t)
		c.edit(c.row("data"), func(v *api.Volume) { v.Restored = true })
		c.move()
		c.work(&api.VolumeWork{Error: "it is not empty", Mark: mark})
		c.lead()
		if c.expectOutcome(api.OutcomeFailed, "not empty"); len(c.view().TrashedVolumes()) != want {
			t.Errorf("with the mark %q, the rows are:\n%s", mark, c.ShowVolumes())
		}
	}
}

func TestAVolumeMayLeaveADiskThatTakesNoWrites(t *testing.T) {
	c := newCluster(t)
	docker := &api.RuntimeFacts{Name: api.RuntimeDocker, Error: "its disk takes no writes", Unwritable: true}
	facts := &api.NodeFacts{CommandSet: api.CommandSet, Runtimes: []*api.RuntimeFacts{docker}}
	c.setNode(&api.SetNode{Id: "n1", Facts: facts})
	c.move()
}
