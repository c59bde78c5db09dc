package operation_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

func (c *cluster) backupOf(row *api.Volume) *api.Backup {
	return &api.Backup{
		Subject: row.Id, Id: "4f2a91c0", Target: "offsite", NodeName: "n1", Runtime: api.RuntimeDocker,
		TakenAt: timestamppb.New(c.Now),
	}
}

// askRestore asks to give a volume the backup of shop/data.
func (c *cluster) askRestore(volume, node string) (*operation.Started, error) {
	r := operation.RestoreRequest{
		ID: fmt.Sprint("op", c.Entries), By: "ann", Volume: volume, Node: node,
		Content: operation.Content{Backup: c.backupOf(&api.Volume{Id: "shop/data"})},
	}
	if rows := slices.DeleteFunc(c.view().Copies(volume), (*api.Volume).InTrash); len(rows) > 0 {
		r.Row = rows[0]
	}
	return operation.Restore(c.view(), r, c.Now)
}

// askRecover asks to recover shop/data. Only volumes whose names are in `without` have no backup.
func (c *cluster) askRecover(node string, without ...string) (*operation.Started, error) {
	return operation.Recover(c.view(), operation.RecoverRequest{
		ID: fmt.Sprint("op", c.Entries), By: "ann", Row: c.row("data"), Node: node,
		ContentOf: func(row *api.Volume) operation.Content {
			if slices.Contains(without, row.Name()) {
				return operation.Content{}
			}
			return operation.Content{Backup: c.backupOf(row)}
		},
	}, c.Now)
}

// expectServing lets the loops and the agents work, and then wants one task of db, ready on a generation of shop/data.
func (c *cluster) expectServing(node string, generation uint64) {
	c.t.Helper()
	for range 4 {
		c.lead()
		c.obey()
	}
	live := slices.DeleteFunc(c.view().TasksOf("shop/db"), func(t *api.Task) bool { return !state.Live(t) })
	if len(live) != 1 || !state.Ready(live[0]) || live[0].NodeId != node ||
		live[0].Generations["shop/data"] != generation {
		c.t.Fatalf("want one task on generation %d on %s:\n%s%s", generation, node, c.Show(), c.ShowVolumes())
	}
}

func (c *cluster) lose(name string) { c.edit(c.row(name), func(v *api.Volume) { v.Missing = true }) }

// These are the times when people restore.
func TestRestoreInAnyCondition(t *testing.T) {
	for name, before := range map[string]func(*cluster){
		"running": func(*cluster) {},
		"missing": func(c *cluster) { c.report("db.1#1", failed); c.lose("data") },
		"backing off": func(c *cluster) {
			c.report("db.1#1", failed)
			c.control()
			c.report("db.1#2", failed)
		},
		"given up": func(c *cluster) {
			c.stack.Services[0].Restart = &api.RestartPolicy{Condition: api.RestartNone}
			c.release()
			c.must(c.Advance(time.Minute))
			c.report("db.1#1", failed)
		},
		"stuck release": func(c *cluster) {
			c.stack.Services[0].Task.Image = "v2"
			c.release()
			for range 2 {
				c.control()
				c.obey()
			}
			c.control()
			c.report("db.1#2", failed)
		},
	} {
		for _, node := range []string{"n1", "n2"} {
			t.Run(name+" on "+node, func(t *testing.T) {
				c := newCluster(t).withBackups()
				before(c)
				c.control()
				c.start(c.askRestore("shop/data", node))
				c.until("")
				c.expectOutcome(api.OutcomeSucceeded, "")
				c.expectServing(node, 1)
				if trash := c.view().TrashedVolumes(); c.row("data").Mark != "new" || len(trash) != 1 ||
					trash[0].Generation != 0 || trash[0].Trash.Until == nil {
					t.Errorf("the rows are:\n%s", c.ShowVolumes())
				}
			})
		}
	}
}

// A successor can't be prepared while another of its volumes is missing, which must not fail the first restore.
func TestRestoreOfOneOfTwoMissingVolumes(t *testing.T) {
	c := newCluster(t, service("db", "data", "wal")).withBackups()
	c.report("db.1#1", failed)
	c.lose("data")
	c.lose("wal")
	c.control()
	c.start(c.askRestore("shop/wal", ""))
	c.until("")
	c.expectOutcome(api.OutcomeSucceeded, "")
	c.expectTasks("db.1#3 on none")
	c.start(c.askRestore("shop/data", ""))
	c.until("")
	c.expectServing("n1", 1)
}

// The generation of an operation that has failed is not that of the next task.
func TestRestoreAfterAFailureOnAnotherVolume(t *testing.T) {
	c := newCluster(t, service("db", "data", "wal")).withBackups()
	c.start(c.askRestore("shop/data", ""))
	c.finishRuns(&api.BackupWork{Error: "wrong password"})
	c.lead()
	c.expectOutcome(api.OutcomeFailed, "wrong password")
	if left := c.view().TrashedVolumes(); len(left) != 1 || left[0].Generation != 1 || !left[0].Trash.Purge {
		t.Errorf("the rows are:\n%s", c.ShowVolumes())
	}
	c.start(c.askRestore("shop/wal", ""))
	c.until(api.VolumeStart)
	c.expectTasks("db.1#2 on n1")
	c.expectServing("n1", 0)
}

func TestCancelledRestoreEndsItsRun(t *testing.T) {
	c := newCluster(t).withBackups()
	c.start(c.askRestore("shop/data", ""))
	change, err := operation.Cancel(c.view(), c.id, "bob", c.Now)
	c.must(err)
	c.change(&api.Changes{Volumes: change})
	c.lead()
	c.expectRun(api.BackupRunning, api.OutcomeCancelled, "cancelled by bob")
	c.expectTasks("db.1#1 on n1")
}

func TestRestoreIntoAVolumeThatIsDeclaredLater(t *testing.T) {
	c := newCluster(t).withBackups()
	original := c.row("data")
	c.start(c.askRestore("shop/copy", "n3"))
	c.until("")
	if c.expectTasks("db.1#1 on n1"); c.row("data") != original {
		t.Errorf("the original has changed: %v", c.row("data"))
	}
	c.stack.Services = append(c.stack.Services, service("look", "copy"))
	c.stack.Volumes = append(c.stack.Volumes, &api.VolumeSpec{Name: "copy", Shared: true})
	c.release()
	c.control()
	c.expectTasks("db.1#1 on n1", "look.1#1 on n3")
	if got := c.view().Task("shop/look.1#1").Generations["shop/copy"]; got != c.row("copy").Generation || got == 0 {
		t.Errorf("the task has generation %d, and the rows are:\n%s", got, c.ShowVolumes())
	}
}

func TestRestoreIsRefused(t *testing.T) {
	c := newCluster(t, service("db", "data", "wal", "/srv/x")).withBackups()
	c.setRestic("n3", "")
	for _, test := range []struct{ volume, node, want string }{
		{"shop/data", "n2", "restore it there, and then take both to another node with `orch volume move shop/data"},
		{"shop//srv/x", "", "is a folder or an external volume"},
		{"shop/copy", "n3", `node "n3" has no restic`},
		{"shop/../copy", "", "not the id of a managed volume"},
	} {
		_, err := c.askRestore(test.volume, test.node)
		expectError(t, err, test.want)
	}
	_, err := c.askRecover("")
	expectError(t, err, "isn't lost: node \"n1\" is up and has it")
	c.lose("data")
	_, err = c.askRecover("n2")
	expectError(t, err, "recover it there")

	c.down("n1")
	_, err = c.askRestore("shop/data", "n2")
	expectError(t, err, "is down or was removed")
	_, err = c.askRecover("", "wal", "/srv/x")
	expectError(t, err, `also need "shop//srv/x", "shop/wal", of which there is no backup`)
}

func TestRecoveryFencesTheLostNode(t *testing.T) {
	for name, lose := range map[string]func(*cluster){
		"down":    func(c *cluster) { c.down("n1") },
		"removed": func(c *cluster) { c.must(c.NodeRemove("n1")) },
	} {
		t.Run(name, func(t *testing.T) {
			db := with(service("db", "data", "wal"), func(s *api.ServiceSpec) { s.AtMostOne = true })
			c := newCluster(t, db, with(service("pool"), near("db"))).withBackups()
			c.setRestic("n2", "")
			lose(c)
			c.control()
			c.start(c.askRecover(""))
			c.until("")
			c.expectOutcome(api.OutcomeSucceeded, "")
			c.expectServing("n3", 1)
			if left := slices.DeleteFunc(c.view().Tasks(), func(t *api.Task) bool {
				return !state.Live(t) || t.NodeId == "n3"
			}); len(left) > 0 || c.row("wal").NodeId != "n3" {
				t.Errorf("not all has followed:\n%s%s", c.Show(), c.ShowVolumes())
			}
			trash := c.view().TrashedVolumes()
			if len(trash) != 2 || slices.ContainsFunc(trash, func(row *api.Volume) bool {
				return row.NodeId != "n1" || row.Trash.Until != nil || !state.IsOrphaned(row)
			}) {
				t.Errorf("the rows are:\n%s", c.ShowVolumes())
			}
		})
	}
}

func TestRecoveryFailsIfTheNodeReturnsInTime(t *testing.T) {
	for _, step := range []string{api.VolumeRestoring, api.VolumePrepare} {
		c := newCluster(t).withBackups()
		c.down("n1")
		c.control()
		c.start(c.askRecover("n2"))
		c.until(step)
		c.setNode(&api.SetNode{Id: "n1", Status: api.NodeUp})
		c.lead()
		c.expectOutcome(api.OutcomeFailed, `node "n1" is back`)
		c.expectServing("n1", 0)
	}
}

func TestRecoveryOfAGlobalService(t *testing.T) {
	c := newCluster(t, with(service("db", "data"), func(s *api.ServiceSpec) {
		s.Mode, s.Replicas, s.Placement.Constraints = api.ModeGlobal, 0, []string{"node.labels.disk == ssd"}
	})).withBackups()
	c.must(c.NodeRemove("n1"))
	c.control()
	_, err := c.askRecover("n2")
	expectError(t, err, `it only comes back on a node named "n1"`)
	c.must(c.NodeUp(&api.Node{Id: "new", Name: "n1", Labels: map[string]string{"disk": "ssd"}}))
	c.setRestic("new", "0.14.0")
	c.control()
	c.start(c.askRecover(""))
	c.until("")
	c.expectOutcome(api.OutcomeSucceeded, "")
	c.expectServing("new", 1)
}

// down lets a node be down for an hour.
func (c *cluster) down(node string) {
	c.setNode(&api.SetNode{Id: node, Status: api.NodeDown})
	c.Now = c.Now.Add(time.Hour)
	c.lead()
}

func TestRestoreOfAStackOnlySurvivesItsStartIfAllRowsAreNew(t *testing.T) {
	for outcome, volumes := range map[string][]string{
		api.OutcomeSucceeded: {"shop/assets", "shop/wal"},
		api.OutcomeFailed:    {"shop/assets", "shop/data"},
	} {
		t.Run(outcome, func(t *testing.T) {
			c := newCluster(t).withBackups()
			c.must(c.SetStack("shop", api.StackStop))
			c.must(c.Advance(time.Minute))
			var requests []operation.RestoreRequest
			for _, id := range volumes {
				requests = append(requests, operation.RestoreRequest{
					ID: "op", Volume: id, Row: c.view().CopyOn(id, "n1"),
					Content: operation.Content{Backup: c.backupOf(&api.Volume{Id: id})},
				})
			}
			c.start(operation.RestoreStack(c.view(), requests, c.Now))
			c.must(c.SetStack("shop", api.StackStart))
			c.until("")
			c.expectOutcome(outcome, "")
		})
	}
}
