package operation_test

import (
	"errors"
	"testing"
	"time"

	"orch/engine/api"
	"orch/engine/volume"
	"orch/engine/volume/operation"
)

func (c *cluster) askImport(volume, node string) (*operation.Started, error) {
	return operation.Import(c.view(), operation.ImportRequest{ID: "in", By: "ann", Volume: volume, Node: node}, c.Now)
}

func TestImportReplacesTheData(t *testing.T) {
	c := newCluster(t, with(service("db", "data", "wal"), func(s *api.ServiceSpec) {
		s.Task.HostPorts = []*api.HostPort{{Port: 5432, Target: 5432, Protocol: api.ProtocolTCP}}
	}))
	c.start(c.askImport("shop/data", ""))
	c.until(api.VolumePrepare)
	c.report("db.1#1", failed)
	c.Now = c.Now.Add(time.Second)
	c.lead()
	c.expectTasks("db.1#2 on n1 held", "db.1#3 on n1") // the held task doesn't take the port
	c.obey()
	c.until("")
	c.expectOutcome(api.OutcomeSucceeded, "")
	c.expectTasks("db.1#2 on n1")
	generations, trash := c.view().Task("shop/db.1#2").Generations, c.view().TrashedVolumes()
	if len(generations) != 1 || generations["shop/data"] != 1 || c.row("data").Mark != "new" ||
		len(trash) != 1 || trash[0].Generation != 0 {
		t.Errorf("the task has %v, and the rows are:\n%s", generations, c.ShowVolumes())
	}
}

func TestImportRestoresLostData(t *testing.T) {
	for name, lose := range map[string]func(*cluster){
		"missing": func(c *cluster) { c.edit(c.row("data"), func(v *api.Volume) { v.Missing = true }) },
		"removed": func(c *cluster) { c.must(c.NodeRemove("n1")) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.report("db.1#1", failed)
			lose(c)
			c.control()
			c.start(c.askImport("shop/data", "n3"))
			c.until("")
			c.expectOutcome(api.OutcomeSucceeded, "")
			c.expectTasks("db.1#3 on n3")
		})
	}
}

func TestImportBeforeTheFirstRelease(t *testing.T) {
	c := newCluster(t)
	c.start(c.askImport("blog/data", "n3"))
	c.until("")
	c.stack.Name = "blog"
	c.release()
	c.control()
	row, task := c.view().CopyOn("blog/data", "n3"), c.view().Task("blog/db.1#1")
	if task.NodeId != "n3" || task.Generations["blog/data"] != row.GetGeneration() ||
		len(c.view().Copies(row.Id)) != 1 {
		t.Errorf("the task is %v, and the rows are:\n%s", task, c.ShowVolumes())
	}
}

func TestImportIsRefused(t *testing.T) {
	c := newCluster(t, service("db", "data", "wal", "/srv/x"))
	c.edit(c.row("wal"), func(v *api.Volume) { v.Missing = true })
	for _, test := range []struct{ volume, node, want string }{
		{"shop/data", "n2", `is on n1, not on node "n2"`},
		{"shop/data", "n9", `there is no node "n9"`},
		{"shop/dta", "n1", `no service of stack "shop" keeps data in "dta"`},
		{"shop//srv/x", "", "doesn't replace a folder"},
		{"shop/wal", "n2", `it is tied to "shop//srv/x", which is on node "n1"`},
		{"blog/data", "", "choose one with --node"},
		{"blog/../data", "n1", "is not the id of a managed volume"},
		{"data", "n1", "is not the id of a managed volume"},
	} {
		_, err := c.askImport(test.volume, test.node)
		expectError(t, err, test.want)
	}
	c.start(c.askImport("shop/wal", ""))
	_, err := c.askImport("shop/data", "")
	expectError(t, err, `the import of "shop/wal" to node "n1" is in progress`)
}

func TestImportOnlyAdvisesAnAbortThatWorks(t *testing.T) {
	c := newCluster(t)
	c.Hold("shop/db", running)
	c.stack.Services[0].Task.Image = "v2"
	c.release()
	c.must(c.Advance(time.Second))
	_, err := c.askImport("shop/data", "")
	refusal, _ := errors.AsType[*volume.Refusal](err)
	if refusal == nil || refusal.Situation != volume.AwaitsRollout || refusal.Subject != "shop/db" {
		t.Fatalf("got %v, which advises no abort", err)
	}

	c.must(c.Signal("shop/db", api.SignalAbort))
	c.must(c.Advance(time.Second))
	c.importAfterStop("shop")
}

func TestImportDuringAStuckFirstRelease(t *testing.T) {
	c := newCluster(t)
	c.Hold("blog/db", running)
	c.stack.Name = "blog"
	c.release()
	c.must(c.Advance(time.Second))
	c.importAfterStop("blog")
}

// importAfterStop follows the advice for a stack whose service db is stuck in a release that can't be aborted.
func (c *cluster) importAfterStop(stack string) {
	c.t.Helper()
	expectError(c.t, c.Signal(stack+"/db", api.SignalAbort), "rollout")
	_, err := c.askImport(stack+"/data", "")
	expectError(c.t, err, "`orch stack stop "+stack+"`")
	c.must(c.SetStack(stack, api.StackStop))
	c.EndHold(stack + "/db")
	c.must(c.Advance(time.Hour))
	c.must(c.Import(stack+"/data", ""))
	c.must(c.Advance(time.Hour))
	c.must(c.SetStack(stack, api.StackStart))
	c.must(c.Advance(time.Hour))
	if c.Serving(stack+"/db") != 1 || len(c.view().TrashedVolumes()) != 1 {
		c.t.Errorf("db doesn't serve on the imported data:\n%s%s", c.Show(), c.ShowVolumes())
	}
}

// Damaged data makes both versions fail, so the rollout can't end before the import.
func TestImportAfterAFailedRollback(t *testing.T) {
	c := newCluster(t)
	c.Break("v1", "damaged", -1, -1)
	c.Break("v2", "damaged", -1, -1)
	c.stack.Services[0].Task.Image = "v2"
	c.release()
	c.must(c.Advance(time.Hour))
	_, err := c.askImport("shop/data", "")
	expectError(t, err, "waits for an operator")
	c.Mend("v1")
	c.importAfterStop("shop")
}
