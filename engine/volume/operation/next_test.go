package operation_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/control/status"
	"orch/engine/state/phrase"
	"orch/engine/volume/operation"
)

func TestMove(t *testing.T) {
	c := newCluster(t)
	c.move()
	c.lead()
	c.expectTasks("db.1#1 on n1")
	c.work(pass(0))
	c.lead()
	c.expectTasks("db.1#1 on n1", "db.1#2 on n2 held")
	if step := c.op().Step; step != api.VolumePrepare {
		t.Fatalf("step %s has begun before the successor is prepared", step)
	}
	c.until(api.VolumeCopy)
	if s := status.Stack(c.view(), "shop", c.Now); !s.Converged {
		t.Errorf("while it is copied, the stack is %v", s)
	}
	c.until(api.VolumeStop)
	c.expectTasks("db.1#1 on n1 stops", "db.1#2 on n2 held")
	c.until(api.VolumeLastPass)
	if s := status.Stack(c.view(), "shop", c.Now); s.Converged ||
		s.Services[0].Reason != `waiting for the move of volume "shop/data"` {
		t.Errorf("while it is stopped, the stack is %v", s)
	}
	c.Now = c.Now.Add(time.Second)
	c.work(pass(time.Second))
	before := c.Entries
	c.lead()
	c.expectTasks("db.1#2 on n2")
	if n := c.Entries - before; n != 1 {
		t.Errorf("the commit and the start took %d entries", n)
	}
	row, old := c.row("data"), c.view().TrashedVolumes()[0]
	if row.NodeId != "n2" || row.Generation != 1 || row.Mark != "new" || c.view().Slot("shop/db.1").NodeId != "n2" {
		t.Errorf("the row is %v, the slot %v", row, c.view().Slot("shop/db.1"))
	}
	if old.NodeId != "n1" || old.Generation != 0 || old.Trash.Purge ||
		old.Trash.Until.AsTime().Sub(c.Now) != 48*time.Hour {
		t.Errorf("the old copy is %v", old)
	}
	c.until("")
	if c.expectOutcome(api.OutcomeSucceeded, ""); c.op().Stopped.AsDuration() != time.Second {
		t.Errorf("it was stopped for %v", c.op().Stopped)
	}
}

func TestMoveWithoutTasks(t *testing.T) {
	for name, before := range map[string]func(*cluster){
		"stopped":     func(c *cluster) { c.must(c.SetStack("shop", api.StackStop)) },
		"removed":     func(c *cluster) { c.must(c.SetStack("shop", api.StackRemove)) },
		"scaled to 0": func(c *cluster) { c.stack.Services[0].Replicas = 0; c.release() },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, service("db", "data", "/srv/x"))
			before(c)
			c.must(c.Advance(time.Minute))
			c.move()
			c.until("")
			c.expectOutcome(api.OutcomeSucceeded, "")
			c.expectTasks()
			trash := c.view().TrashedVolumes()
			if c.row("data").NodeId != "n2" || c.row("/srv/x").NodeId != "n2" || len(trash) != 1 ||
				c.op().Stopped != nil {
				t.Errorf("the rows are:\n%s", c.ShowVolumes())
			}
		})
	}
}

// Whatever goes wrong before the commit, the task runs on or starts again on its node, which is drained.
func TestFailureBeforeTheCommit(t *testing.T) {
	for name, test := range map[string]struct {
		fault  func(*cluster)
		reason string
	}{
		"error":       {func(c *cluster) { c.work(&api.VolumeWork{Error: "disk full"}) }, `on node "n2": disk full`},
		"deadline":    {func(c *cluster) { c.Now = c.op().Deadline.AsTime() }, ""},
		"target down": {func(c *cluster) { c.outage("n2", time.Minute) }, "n2 is down"},
		"source down": {func(c *cluster) { c.outage("n1", time.Minute) }, "n1 is down"},
		"successor":   {func(c *cluster) { c.report("db.1#2", failed) }, "cannot prepare shop/db.1"},
		"release":     {(*cluster).release, "by release 2"},
		"data gone":   {func(c *cluster) { c.edit(c.row("data"), func(v *api.Volume) { v.Missing = true }) }, "lost"},
		"cancel": {func(c *cluster) {
			change, err := operation.Cancel(c.view(), c.id, "bob", c.Now)
			c.must(err)
			c.change(&api.Changes{Volumes: change})
		}, "cancelled by bob"},
	} {
		for step, task := range map[string]string{
			api.VolumePrepare: "#1", api.VolumeCopy: "#1", api.VolumeStop: "#3", api.VolumeLastPass: "#3",
		} {
			t.Run(name+" in "+step, func(t *testing.T) {
				c := newCluster(t)
				c.setNode(&api.SetNode{Id: "n1", Availability: api.NodeDrain})
				c.move()
				c.until(step)
				test.fault(c)
				c.lead()
				if name == "cancel" {
					c.expectOutcome(api.OutcomeCancelled, test.reason)
				} else {
					c.expectOutcome(api.OutcomeFailed, test.reason)
				}
				c.edit(c.row("data"), func(v *api.Volume) { v.Missing = false })
				c.obey()
				c.lead()
				c.expectTasks("db.1" + task + " on n1")
				row, left := c.row("data"), c.view().TrashedVolumes()
				if row.NodeId != "n1" || row.Generation != 0 || c.view().Task("shop/db.1"+task).Failures != 0 ||
					len(left) != 1 || left[0].NodeId != "n2" || left[0].Generation != 1 || !left[0].Trash.Purge {
					t.Errorf("the rows are:\n%s", c.ShowVolumes())
				}
			})
		}
	}
}

// outage has a node be down for a while.
func (c *cluster) outage(node string, d time.Duration) {
	c.setNode(&api.SetNode{Id: node, Status: api.NodeDown})
	c.lead()
	c.Now = c.Now.Add(d)
	c.lead()
	c.setNode(&api.SetNode{Id: node, Status: api.NodeUp})
}

func TestCopySurvivesARestart(t *testing.T) {
	for _, node := range []string{"n1", "n2"} {
		c := newCluster(t, service("db", "data"), with(service("web"), near("db")))
		c.move()
		c.until(api.VolumeCopy)
		c.work(pass(time.Second))
		c.lead()
		c.work(pass(time.Second)) // the tasks would stop now
		if c.outage(node, 30*time.Second); c.op().Step != api.VolumeCopy {
			t.Fatalf("while %s is down, the operation is %v", node, c.op())
		}
		c.until("")
		c.expectTasks("db.1#2 on n2", "web.1#2 on n2")
	}
}

func TestStackEndsTheMove(t *testing.T) {
	for action, reason := range map[string]string{api.StackStop: "was stopped", api.StackRemove: "was removed"} {
		c := newCluster(t)
		c.move()
		c.until(api.VolumeCopy)
		c.must(c.SetStack("shop", action))
		c.lead()
		c.expectOutcome(api.OutcomeFailed, reason)
		c.expectTasks("db.1#1 on n1 stops", "db.1#2 on n2 stops")
	}
}

func TestRoom(t *testing.T) {
	c := newCluster(t, service("db", "data", "wal"))
	c.move()
	c.work(&api.VolumeWork{Size: 1 << 30, Free: 2 << 30}) // each would fit, and both without a margin
	c.lead()
	c.expectOutcome(api.OutcomeFailed, `node "n2" has 2 GiB free`)
	c.expectTasks("db.1#1 on n1")
}

func TestPassesEndWhenTheyGetNoShorter(t *testing.T) {
	c := newCluster(t)
	c.move()
	c.until(api.VolumeCopy)
	for _, took := range []time.Duration{600, 200, 60, 20, 10, 5, 5} {
		if step := c.op().Step; step != api.VolumeCopy {
			t.Fatalf("before the pass of %d s, the step is %s", took, step)
		}
		c.work(pass(took * time.Second))
		c.lead()
	}
	if op := c.op(); op.Step != api.VolumeStop || len(op.Passes) != 5 || op.Passes[0].Took.Seconds != 600 {
		t.Fatalf("the operation is %v", op)
	}
}

func TestWaitForAShorterStop(t *testing.T) {
	waiting := func() *cluster {
		c := newCluster(t)
		c.move()
		c.until(api.VolumeCopy)
		for range 2 {
			c.work(pass(25 * time.Second))
			c.lead()
		}
		why := phrase.Reason(c.op().Wait)
		if !strings.Contains(why, "(25s for the last pass, plus the time that they take to start)") ||
			!strings.Contains(why, "limit of 20s; to accept that, run `orch volume move shop/data n2 --max-stop ") {
			t.Fatalf("the wait is %q", why)
		}
		return c
	}
	c := waiting()
	c.start(c.ask(operation.MoveRequest{To: "n2", MaxStop: time.Minute}))
	c.lead()
	c.work(pass(25 * time.Second))
	if c.lead(); c.op().Step != api.VolumeStop || c.op().Wait != nil {
		t.Errorf("with a higher limit, the operation is %v", c.op())
	}

	c = waiting()
	c.Now = c.lead()
	c.lead()
	c.work(pass(time.Second))
	if c.lead(); c.op().Step != api.VolumeStop {
		t.Errorf("with less load, the operation is %v", c.op())
	}

	c = waiting()
	passes := 0
	for ; c.op().Outcome == "" && passes < 200; passes++ {
		c.Now = c.lead()
		if c.lead(); c.op().Outcome == "" {
			c.work(pass(25 * time.Second))
		}
	}
	if c.expectOutcome(api.OutcomeFailed, "gave up after waiting for 1h"); passes > 120 {
		t.Errorf("it took %d passes", passes)
	}
	c.expectTasks("db.1#1 on n1", "db.1#2 on n2 stops")
}

func TestControlLoopAloneEndsTheStop(t *testing.T) {
	c := newCluster(t)
	c.move()
	c.until(api.VolumeLastPass)
	deadline := c.op().Deadline.AsTime()
	if wake := c.Plan().Wake["shop/db"]; !wake.Equal(deadline) {
		t.Fatalf("the control loop wakes at %v, the deadline is %v", wake, deadline)
	}
	c.work(pass(time.Second))
	late, _ := operation.Next(c.view(), c.Now)
	c.Now = deadline
	c.control()
	c.expectTasks("db.1#2 on n2 stops", "db.1#3 on n1")
	if _, err := c.Propose(late[0]); err == nil {
		t.Error("a commit that was decided before the deadline was applied after the restart")
	}
}

func TestLostTaskHasNotStopped(t *testing.T) {
	lose := &api.Changes{Change: []*api.TaskChange{{Id: "shop/db.1#1", Lost: true}}}
	c := newCluster(t)
	c.move()
	c.until(api.VolumeStop)
	c.change(lose)
	c.lead()
	c.expectOutcome(api.OutcomeFailed, "shop/db.1#1 was lost")

	c = newCluster(t)
	c.setNode(&api.SetNode{Id: "n1", Status: api.NodeDown})
	c.change(lose)
	c.setNode(&api.SetNode{Id: "n1", Status: api.NodeUp})
	c.Now = c.Now.Add(time.Second)
	c.move()
	c.until(api.VolumeCopy)
	for range 2 {
		c.work(pass(time.Second))
		c.lead()
	}
	if why := phrase.Reason(c.op().Wait); !strings.Contains(why, "shop/db.1#1, which was lost") {
		t.Errorf("just after its node is back, the operation is %v", c.op())
	}
}

func TestCrashDuringTheCopy(t *testing.T) {
	c := newCluster(t)
	c.setNode(&api.SetNode{Id: "n1", Availability: api.NodeDrain})
	c.move()
	c.until(api.VolumeCopy)
	c.report("db.1#1", failed)
	c.Now = c.Now.Add(time.Second)
	c.lead()
	c.expectTasks("db.1#2 on n2 held", "db.1#3 on n1")
	c.obey()
	c.until("")
	c.expectTasks("db.1#2 on n2")
	if hosts := reconcile.Hosts(c.view(), "shop/db"); len(hosts) != 1 || !hosts["n2"] {
		t.Errorf("global services that are near it run on %v", hosts)
	}
	c.report("db.1#2", failed) // counts, although a newer attempt was stopped
	if c.lead(); c.view().Task("shop/db.1#4").GetFailures() != 1 {
		t.Errorf("the next task is %v", c.view().Task("shop/db.1#4"))
	}
}

func TestOrderOfDependencies(t *testing.T) {
	c := newCluster(t, service("db", "data"), with(service("app", "data"), func(s *api.ServiceSpec) {
		s.Replicas, s.Update.Order, s.Update.MinAvailable = 2, api.OrderStartFirst, "2"
		s.DependsOn = []*api.Dependency{{Service: "db", Condition: api.ConditionReady}}
	}))
	c.move()
	c.until(api.VolumeStop)
	c.expectTasks("app.1#1 on n1 stops", "app.1#2 on n2 held", "app.2#1 on n1 stops", "app.2#2 on n2 held",
		"db.1#1 on n1", "db.1#2 on n2 held")
	c.until(api.VolumeStart)
	c.expectTasks("app.1#2 on n2 held", "app.2#2 on n2 held", "db.1#2 on n2")
	c.obey()
	c.lead()
	c.expectTasks("app.1#2 on n2", "app.2#2 on n2", "db.1#2 on n2")
}

func TestJobs(t *testing.T) {
	c := newCluster(t, service("db", "data"), with(service("dump", "data"), nightly))
	run := func() {
		_, err := c.Propose(&api.Command{Kind: &api.Command_StartRun{StartRun: &api.StartRun{ServiceId: "shop/dump"}}})
		c.must(err)
		c.lead()
	}
	run()
	c.move()
	c.until(api.VolumeCopy)
	for range 2 {
		c.work(pass(time.Second))
		c.lead()
	}
	if why := phrase.Reason(c.op().Wait); why != "waiting until job task shop/dump.1#1 has ended" {
		t.Fatalf("the operation is %v", c.op())
	}
	c.report("dump.1#1", api.TaskState_TASK_STATE_COMPLETE)
	c.until(api.VolumeLastPass)
	run()
	c.expectTasks("db.1#2 on n2 held", "dump.1#2 on none")
	c.until(api.VolumeStart)
	c.expectTasks("db.1#2 on n2", "dump.1#2 on n2")
}

// A migration doesn't mount the volume, but needs the database that does.
func TestAMoveWaitsForTheJobOfARelease(t *testing.T) {
	c := newCluster(t)
	c.stack.Services = append(c.stack.Services, with(service("migrate"), once))
	c.release()
	c.control()
	c.obey()
	c.move()
	c.until(api.VolumeCopy)
	for range 2 {
		c.work(pass(time.Second))
		c.lead()
	}
	c.expectWait("waiting until job task shop/migrate.1#1 has ended")
	c.expectFree("db.1 migrate.1")
	c.report("migrate.1#1", api.TaskState_TASK_STATE_COMPLETE)
	c.until("")
	c.expectOutcome(api.OutcomeSucceeded, "")
}

func TestScheduledRunWaitsForTheCommit(t *testing.T) {
	c := newCluster(t, service("db", "data"), with(service("dump", "data"), nightly))
	due := c.Plan().Wake["shop/dump"]
	c.Now = due.Add(-time.Second)
	c.move()
	c.until(api.VolumeLastPass)
	c.Now = due
	c.lead()
	c.expectTasks("db.1#2 on n2 held")
	c.until(api.VolumeStart)
	c.expectTasks("db.1#2 on n2", "dump.1#1 on n2")
}

func TestFollowerReturnsToADrainedSource(t *testing.T) {
	c := newCluster(t, service("db", "data"), with(service("web"), near("db")))
	c.move()
	c.setNode(&api.SetNode{Id: "n1", Availability: api.NodeDrain})
	c.until(api.VolumeLastPass)
	c.work(&api.VolumeWork{Error: "disk full"})
	for range 3 {
		c.lead()
		c.obey()
	}
	c.expectTasks("db.1#3 on n1", "web.1#3 on n1")
}

// A drain has created a successor for the follower, which can't be placed as long as its anchor stays.
func TestMoveAfterADrain(t *testing.T) {
	c := newCluster(t, service("db", "data"), with(service("web"), func(s *api.ServiceSpec) {
		s.Placement.Near, s.Update.Order = "db", api.OrderStartFirst
	}))
	c.setNode(&api.SetNode{Id: "n1", Availability: api.NodeDrain})
	c.control()
	c.move()
	c.until("")
	c.expectTasks("db.1#2 on n2", "web.1#3 on n2")
}

func TestFailureAfterTheCommit(t *testing.T) {
	for reason, fault := range map[string]func(*cluster){
		"exited with code 1":  func(c *cluster) { c.report("db.1#2", failed) },
		"n2 is down":          func(c *cluster) { c.setNode(&api.SetNode{Id: "n2", Status: api.NodeDown}) },
		"wasn't ready within": func(c *cluster) { c.Now = c.op().Deadline.AsTime() },
	} {
		c := newCluster(t)
		c.move()
		c.until(api.VolumeStart)
		_, err := operation.Cancel(c.view(), c.id, "bob", c.Now)
		expectError(t, err, "it is committed")
		fault(c)
		c.lead()
		c.expectOutcome(api.OutcomeFailed, reason)
		c.expectOutcome(api.OutcomeFailed, "orch volume undelete shop/data --node n1")
		if c.row("data").NodeId != "n2" {
			t.Errorf("the data has returned:\n%s", c.ShowVolumes())
		}
	}
}

// Plans that are older than a step don't start a task on the wrong data.
func TestApplyRefusesStalePlans(t *testing.T) {
	c := newCluster(t)
	c.move()
	c.until(api.VolumeCopy)
	c.change(&api.Changes{Change: []*api.TaskChange{{Id: "shop/db.1#2", ClearHold: true}}})
	c.expectTasks("db.1#1 on n1", "db.1#2 on n2 held")
	restart := &api.Changes{Create: []*api.Task{{
		Id: "shop/db.1#3", ServiceId: "shop/db", SlotId: "shop/db.1", Attempt: 3, NodeId: "n1",
		Version: c.view().Slot("shop/db.1").Version, Desired: api.TaskDesired_TASK_DESIRED_RUN,
		Status: &api.TaskStatus{State: api.TaskState_TASK_STATE_ASSIGNED, StateSince: timestamppb.New(c.Now)},
	}}}
	c.until(api.VolumeLastPass)
	c.change(restart)
	c.expectTasks("db.1#2 on n2 held")
	c.until("")
	c.change(restart)
	c.change(&api.Changes{Change: []*api.TaskChange{{Id: "shop/db.1#3", NodeId: "n1"}}})
	c.change(&api.Changes{Change: []*api.TaskChange{{Id: "shop/db.1#3", NodeId: "n2"}}}) // of generation 0
	c.expectTasks("db.1#2 on n2", "db.1#3 on none")
}

func TestTaskFollowsItsRow(t *testing.T) {
	for want, change := range map[string]func(*api.Volume){
		"db.1#2 on n1": func(v *api.Volume) { v.Generation = 7 },
		"db.1#2 on n3": func(v *api.Volume) { v.NodeId, v.NodeName = "n3", "n3" },
	} {
		c := newCluster(t, with(service("db", "data"), func(s *api.ServiceSpec) {
			s.Update.Order = api.OrderStartFirst
		}))
		c.edit(c.row("data"), change)
		c.control()
		c.expectTasks("db.1#1 on n1 stops")
		c.obey()
		c.control()
		if c.expectTasks(want); c.view().Task("shop/db.1#2").Failures != 0 {
			t.Error("the stop counts as a failure")
		}
	}
}

func TestDrainNamesTheWayOut(t *testing.T) {
	c := newCluster(t)
	c.setNode(&api.SetNode{Id: "n1", Availability: api.NodeDrain})
	c.control()
	c.expectTasks("db.1#1 on n1")
	if why := phrase.Reason(c.view().Task("shop/db.1#1").Wait); !strings.Contains(why, "orch node drain n1 --volumes") {
		t.Errorf("the wait is %q", why)
	}
}
