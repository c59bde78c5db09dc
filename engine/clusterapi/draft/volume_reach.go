package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/volume/place"
)

// This file refuses constraints that would keep a slot away from its data, as when db.1 has its volume on node a, and a
// release demands node b. Most of it works out advice that the operator can really follow. A row is one copy of a
// volume, and a place.Member is a slot. checkStaysWithData (volumes.go) decides which slots are checked.

// checkReachable refuses a slot's constraints if they rule out the nodes of all copies that it could use. rows has
// those copies, and isn't empty.
func (c *dataCheck) checkReachable(m place.Member, rows []*api.Volume) {
	svc := m.Service
	for _, row := range rows {
		n := c.view.Node(row.NodeId)
		if n == nil || place.Fault(c.view, row) != nil {
			return // the copy is lost, and the task's wait says what to do about that
		}
		if spec.Fits(svc, n) {
			return
		}
	}
	row := rows[0]
	n := c.view.Node(row.NodeId)
	hasTooManyCopies := c.groups.Copies(row.Name()) == api.CopiesOne && len(c.allCopies(row)) > 1
	// checkData checks the groups first. Whatever the earlier problem is, the release is refused already.
	if hasTooManyCopies && len(c.problems) > 0 {
		return // reportSeveralCopies has said which one to keep
	}
	alternative := "give this service a volume with another name to start on an empty one"
	if row.Kind == api.VolumeFolder {
		alternative = "use bind(pin = False) if the folder is the same on every node (Compose: x-orch-pin: false)"
	}
	c.refuse(svc.Origin, "service %q: %s of %s is on node %q, which fails %q: %s, or %s",
		svc.Name, described(row), c.slotOf(svc, m.Key), n.Name, spec.Fails(svc, n), c.wayToMove(svc, row), alternative)
}

// wayToMove says how a row gets to a node that a service of the release can run on. The services that use the row
// move with it, so their constraints have to allow that, both now and in the release.
func (c *dataCheck) wayToMove(svc *api.ServiceSpec, row *api.Volume) string {
	eligible := c.nodesFor(svc)
	// c.groups has the services as the release declares them, and c.before as they run now.
	if staying := usersOutside(c.groups, row, eligible); len(staying) > 0 {
		return namesOf(staying[:1]) + " needs it there, so keep the constraints"
	}
	step := c.moveAdvice(row, eligible)
	if tied := usersOutside(c.before, row, eligible); len(tied) > 0 {
		return "deploy constraints that let " + namesOf(tied) + " run on both nodes, then " + step
	}
	return step + " first"
}

// moveAdvice says how an operator brings the data of a row to one of some nodes.
func (c *dataCheck) moveAdvice(row *api.Volume, nodes []*api.Node) string {
	copies := c.allCopies(row)
	indexOfCopyOn := func(n *api.Node) int {
		return slices.IndexFunc(copies, func(other *api.Volume) bool { return other.NodeId == n.Id })
	}
	withoutCopy := filter(nodes, func(n *api.Node) bool { return indexOfCopyOn(n) < 0 })
	if len(nodes) > 0 && len(withoutCopy) == 0 {
		// Each of the nodes has a copy already, and a move never replaces one.
		return "keep one copy (" + place.MergeAdvice(copies[indexOfCopyOn(nodes[0])]) + ")"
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

func (c *dataCheck) allCopies(row *api.Volume) []*api.Volume {
	return c.ledger.Rows(c.stack.Name, dataNamed(row.Name()))
}

// usersOutside returns the services of a stack that use a row, and can run on none of some nodes. Without any node, it
// returns none.
func usersOutside(g *place.Groups, row *api.Volume, nodes []*api.Node) (all []*api.ServiceSpec) {
	for _, svc := range g.UsersOf(row) {
		if len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n *api.Node) bool { return spec.Fits(svc, n) }) {
			all = append(all, svc)
		}
	}
	return all
}

// usedAsGlobal returns the copies with data that a slot's service has been using as a global one, on nodes where it may
// still run. It leaves out volumes of which each replica has a copy.
func (c *dataCheck) usedAsGlobal(m place.Member) (rows []*api.Volume) {
	old := c.before.Service(m.Service.Name)
	if old.GetMode() != api.ModeGlobal {
		return nil
	}
	for _, d := range c.groups.Data(m) {
		if !c.groups.HasOneCopy(d.Name) {
			continue
		}
		for _, row := range c.ledger.Rows(c.stack.Name, d) {
			// PerNode marks a copy that only global services use.
			wasUsed := row.PerNode && place.HoldsData(row) && c.fits(old, row)
			if wasUsed && c.fits(m.Service, row) {
				rows = append(rows, row)
			}
		}
	}
	return rows
}

// refuseOlderCopy refuses a release whose replica would wait for a choice between its own copy and one that its service
// has used since, as a global one. For example, db ran as a replica on node a, then as a global service on node b, and
// becomes replicated again. If its constraints rule out node a, the operator has made that choice.
func (c *dataCheck) refuseOlderCopy(svc *api.ServiceSpec, own, used *api.Volume) {
	if c.fits(svc, own) {
		c.refuse(svc.Origin, "service %q uses %s on node %q, but its replica has an older copy on node %q: "+
			"choose one with a constraint such as \"node.name == %[3]s\"",
			svc.Name, described(used), c.ledger.NodeName(used), c.ledger.NodeName(own))
	}
}

// fits reports whether a service may run on the node of a row.
func (c *dataCheck) fits(svc *api.ServiceSpec, row *api.Volume) bool {
	n := c.view.Node(row.NodeId)
	return n != nil && spec.Fits(svc, n)
}
