package operation_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/volume"
	"orch/engine/volume/operation"
)

func (c *cluster) undeleteWarning(name string) string {
	c.t.Helper()
	change, err := volume.Undelete(c.view(), &api.VolumeRequest{Volume: name}, "ann", c.Now)
	c.must(err)
	return advice.On(c.view(), c.Now).UndeleteWarning(change)
}

func TestAnUndeleteOnlyAdvisesAnotherOneThatIsAccepted(t *testing.T) {
	c := newShop(t, 1)
	c.setNode(&api.SetNode{Id: "n1", Status: api.NodeDown})
	contentOf := func(row *api.Volume) operation.Content { return operation.Content{Backup: c.backupOf(row)} }
	for _, name := range []string{"data-1", "files"} {
		c.Now = c.Now.Add(48 * time.Hour)
		request := operation.RecoverRequest{ID: name, Row: c.row(name), Node: "n2", ContentOf: contentOf}
		c.start(operation.Recover(c.view(), request, c.Now))
		c.until("")
	}
	c.setNode(&api.SetNode{Id: "n1", Status: api.NodeUp})
	require.Contains(t, c.undeleteWarning("shop"), "`orch volume undelete shop/data-1 --node n1` reverses that too")

	for _, row := range c.view().Copies("shop/data-1") {
		if row.InTrash() {
			c.edit(row, func(row *api.Volume) { row.Missing = true })
		}
	}
	warning := c.undeleteWarning("shop")
	require.NotContains(t, warning, "`orch volume undelete")
	require.Contains(t, warning, `to reverse that too, resolve this first: the copy of volume "shop/data-1" in the `+
		`trash is gone from node "n1"`)
}

func TestAnUndeleteOnlyAdvisesAMoveThatIsAccepted(t *testing.T) {
	c := newCluster(t)
	c.move()
	c.until("")
	c.stack.Services[0].Placement.Constraints = []string{"node.name == n2"}
	c.release()
	c.must(c.Advance(time.Minute))
	require.Contains(t, c.undeleteWarning("shop"), "or move the data with `orch volume move shop/data`")

	c.setNode(&api.SetNode{Id: "n2", Availability: api.NodePause})
	require.Regexp(t, "it will wait until you change that$", c.undeleteWarning("shop"))
}

func TestAnUndeleteOnlyWarnsOfTheNodesThatItNeeds(t *testing.T) {
	c := newCluster(t)
	c.move()
	c.until("")
	c.setNode(&api.SetNode{Id: "n2", Availability: api.NodePause})
	require.Empty(t, c.undeleteWarning("shop"))

	c.setNode(&api.SetNode{Id: "n1", Availability: api.NodePause})
	require.Equal(t, "node \"n1\" is paused, so shop/db.1 can't start until you run `orch node activate n1`",
		c.undeleteWarning("shop"))
}
