package operation_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
)

// failSuccessor lets the task fail that the operation has prepared in a slot, as if its image couldn't be pulled.
func (c *cluster) failSuccessor(slot string) {
	c.t.Helper()
	tasks := c.view().TasksIn("shop/" + slot)
	successor := tasks[len(tasks)-1]
	require.True(c.t, state.IsStandby(successor))
	c.report(successor.Id[len("shop/"):], failed)
}

func TestRecoveryGoesOnWithoutATaskThatFails(t *testing.T) {
	for name, lose := range map[string]func(*cluster){
		"down":    func(c *cluster) { c.down("n1") },
		"removed": func(c *cluster) { c.must(c.NodeRemove("n1")) },
		"missing": func(c *cluster) {
			c.lose("data")
			c.lose("uploads")
			c.report("db.1#1", failed)
			c.report("web.1#1", failed)
		},
	} {
		for _, broken := range []string{"db.1", "web.1"} {
			t.Run(name+" "+broken, func(t *testing.T) {
				c := newCluster(t, service("db", "data"), with(service("web", "uploads"), near("db"))).withBackups()
				lose(c)
				c.control()
				c.start(c.askRecover(""))
				c.until(api.VolumePrepare)
				c.failSuccessor(broken)
				c.until("")
				c.expectOutcome(api.OutcomeSucceeded, "cannot prepare shop/"+broken)

				// The slot gets an ordinary task on the recovered data.
				c.expectServing(c.op().Target, 1)
				web := c.newestTask("shop/web.1")
				require.True(t, state.Serving(web), c.Show())
				require.EqualValues(t, 1, web.Generations["shop/uploads"])
			})
		}
	}
}

func TestRecoveryStopsNoRunningTaskForOneThatFails(t *testing.T) {
	c := newCluster(t, service("db", "data"), with(service("pool"), near("db"))).withBackups()
	c.lose("data")
	c.report("db.1#1", failed)
	c.control()
	c.start(c.askRecover(""))
	c.until(api.VolumePrepare)
	c.failSuccessor("pool.1")
	c.lead()
	c.expectOutcome(api.OutcomeFailed, "cannot prepare shop/pool.1")
}
