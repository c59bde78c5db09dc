package draft

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/volume/place"
)

// wayToMove says how a row gets to a node that a service of the release can run on. The services that use the row
// move with it, so their constraints have to allow that, both now and in the release.
func (c *dataCheck) wayToMove(svc *api.ServiceSpec, row *api.Volume) string {
	eligible := c.nodesFor(svc)
	if staying := usersOutside(c.nextGroups, row, eligible); len(staying) > 0 {
		return namesOf(staying[:1]) + " needs it there, so keep the constraints"
	}
	if tied := usersOutside(c.oldGroups, row, eligible); len(tied) > 0 {
		step := c.moveAdvice(row, eligible, advice.KeepOnlyAfterDeployment)
		return "deploy constraints that let " + namesOf(tied) + " run on both nodes, then " + step
	}
	return c.moveAdvice(row, eligible, c.mergeAdvice) + " first"
}

// moveAdvice says how an operator brings the data of a row to one of some nodes. keepOnly words a merge.
func (c *dataCheck) moveAdvice(row *api.Volume, nodes []*api.Node, keepOnly func(*api.Volume) string) string {
	copies := c.allCopies(row)
	indexOfCopyOn := func(n *api.Node) int {
		return slices.IndexFunc(copies, func(other *api.Volume) bool { return other.NodeId == n.Id })
	}
	withoutCopy := filter(nodes, func(n *api.Node) bool { return indexOfCopyOn(n) < 0 })
	if len(nodes) > 0 && len(withoutCopy) == 0 {
		// Each of the nodes has a copy already, and a move never replaces one.
		return "keep one copy (" + keepOnly(copies[indexOfCopyOn(nodes[0])]) + ")"
	}
	destination := "NODE"
	if len(withoutCopy) == 1 {
		destination = withoutCopy[0].Name
	}
	sourceFlag := ""
	if len(copies) > 1 {
		sourceFlag = " --node " + c.ledger.NodeName(row)
	}
	return fmt.Sprintf("run `orch volume move %s %s%s`", row.Id, destination, sourceFlag)
}

// mergeAdvice says how to make a row the only copy of its volume.
func (c *dataCheck) mergeAdvice(row *api.Volume) string {
	trial := advice.On(c.view, time.Time{}) // an adoption doesn't depend on the time
	return advice.Text(trial.KeepOnly(row)...)
}

func (c *dataCheck) allCopies(row *api.Volume) []*api.Volume {
	return c.ledger.Rows(c.next.Name, dataNamed(row.Name()))
}

// usersOutside returns the services of a stack that use a row, and can run on none of some nodes. Without any node, it
// returns none.
func usersOutside(groups *place.Groups, row *api.Volume, nodes []*api.Node) (all []*api.ServiceSpec) {
	for _, svc := range groups.UsersOf(row) {
		if len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n *api.Node) bool { return spec.Fits(svc, n) }) {
			all = append(all, svc)
		}
	}
	return all
}
