package draft

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/volume/place"
)

// This file refuses constraints that would keep a slot away from its data, as when db.1 has its volume on node a, and a
// release demands node b.

// checkStaysWithData refuses new constraints, and services to run near, that would separate a slot from its data. A
// slot mounts all of its own copies on one node, so the first one stands for them. These checks only report trouble
// early: if they miss a case, placement still keeps the task from starting without its data.
func (c *dataCheck) checkStaysWithData(svc *api.ServiceSpec) {
	old := c.oldGroups.Service(svc.Name)
	hasNewConstraints := old == nil || !slices.Equal(old.Placement.GetConstraints(), svc.Placement.GetConstraints())
	anchor := c.nextGroups.Service(svc.Placement.GetNear())
	hasNewAnchor := anchor != nil && old.GetPlacement().GetNear() != anchor.Name
	for _, slot := range place.MembersOf(svc) {
		own, candidates := c.copiesForSlot(slot)
		if len(own) == 0 {
			// Even with the same constraints, the slot may get data that exists already, perhaps on another node.
			if len(candidates) > 0 && (hasNewConstraints || !c.hasSameData(slot)) {
				c.checkReachable(slot, candidates)
			}
			continue
		}
		if newer := c.copyUsedSince(slot, own[0]); newer != nil {
			c.refuseOlderCopy(svc, own[0], newer)
		} else if hasNewConstraints {
			c.checkReachable(slot, own)
		}
		if hasNewAnchor {
			c.checkNear(slot, own[0], anchor)
		}
	}
}

// copiesForSlot returns the copies that a slot has already, and the existing ones that it could get. If its data has
// neither, the candidates are its group's copies.
func (c *dataCheck) copiesForSlot(slot place.Member) (own, candidates []*api.Volume) {
	for _, d := range c.nextGroups.Data(slot) {
		has, couldGet := c.ledger.PredictCopies(c.nextGroups, c.next.Name, slot, d)
		own = append(own, has...)
		candidates = append(candidates, couldGet...)
	}
	if group := c.nextGroups.Of(slot.Service.Name, slot.Key); group != nil && len(own)+len(candidates) == 0 {
		return nil, c.oneRowPerNode(group)
	}
	return own, candidates
}

// hasSameData reports whether a slot has the same data in the stack that runs.
func (c *dataCheck) hasSameData(slot place.Member) bool {
	hasSameName := func(a, b spec.Data) bool { return a.Name == b.Name }
	return slices.EqualFunc(c.nextGroups.Data(slot), c.oldGroups.Data(slot), hasSameName)
}

// checkReachable refuses a slot's constraints if they rule out the nodes of all copies that it could use. rows has
// those copies, and isn't empty.
func (c *dataCheck) checkReachable(slot place.Member, rows []*api.Volume) {
	svc := slot.Service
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
	hasTooManyCopies := c.nextGroups.Copies(row.Name()) == api.CopiesOne && len(c.allCopies(row)) > 1
	isRefusedAlready := len(c.problems) > 0
	if hasTooManyCopies && isRefusedAlready {
		return // reportSeveralCopies says which copy to keep, and the advice to move one could contradict that
	}
	alternative := "give this service a volume with another name to start on an empty one"
	if row.Kind == api.VolumeFolder {
		alternative = "use bind(pin = False) if the folder is the same on every node (Compose: x-orch-pin: false)"
	}
	c.refuse(svc.Origin, "service %q: %s of %s is on node %q, which fails %q: %s, or %s",
		svc.Name, describeRow(row), c.slotOf(svc, slot.Key), n.Name, spec.FailedConstraint(svc, n),
		c.wayToMove(svc, row), alternative)
}

// checkNear refuses to run a slot, whose data is in row, near an anchor that has its data on another node.
func (c *dataCheck) checkNear(slot place.Member, row *api.Volume, anchor *api.ServiceSpec) {
	// A slot is compared with the anchor's slot of the same number.
	anchorRows, _ := c.copiesForSlot(place.Member{Service: anchor, Key: slot.Key})
	if len(anchorRows) == 0 || anchorRows[0].NodeId == row.NodeId {
		return
	}
	anchorNode := c.ledger.NodeName(anchorRows[0])
	c.refuse(slot.Service.Origin, "service %q: %s of %s is on node %q, and that of %s on node %q, "+
		"so it can't run near that: %s, or leave out near",
		slot.Service.Name, describeRow(row), c.slotOf(slot.Service, slot.Key), c.ledger.NodeName(row),
		c.slotOf(anchor, slot.Key), anchorNode, c.moveFirst(row, c.view.Node(anchorRows[0].NodeId)))
}

// copyUsedSince returns a copy that has taken the place of a slot's own, or nil. For example, db ran as a replica on
// node a, then as a global service that only fits node b, and becomes replicated again. Its copy on a lacks what it has
// written on b.
func (c *dataCheck) copyUsedSince(slot place.Member, own *api.Volume) *api.Volume {
	old := c.oldGroups.Service(slot.Service.Name)
	if old.GetMode() != api.ModeGlobal || c.mayRunAt(old, own) {
		return nil
	}
	for _, d := range c.nextGroups.Data(slot) {
		if !c.nextGroups.HasOneCopy(d.Name) {
			continue
		}
		for _, row := range c.ledger.Rows(c.next.Name, d) {
			// PerNode marks a copy that only global services use.
			wasUsed := row.PerNode && place.HasAssumedData(row) && c.mayRunAt(old, row)
			if wasUsed && c.mayRunAt(slot.Service, row) {
				return row
			}
		}
	}
	return nil
}

// refuseOlderCopy refuses a release whose replica would wait for a choice between its own copy and one that its service
// has used since. If its constraints rule out its own, the operator has made that choice.
func (c *dataCheck) refuseOlderCopy(svc *api.ServiceSpec, own, used *api.Volume) {
	if c.mayRunAt(svc, own) {
		c.refuse(svc.Origin, "service %q uses %s on node %q, but its replica has an older copy on node %q: "+
			"choose one with a constraint such as \"node.name == %[3]s\"",
			svc.Name, describeRow(used), c.ledger.NodeName(used), c.ledger.NodeName(own))
	}
}

// mayRunAt reports whether a service may run on the node of a row.
func (c *dataCheck) mayRunAt(svc *api.ServiceSpec, row *api.Volume) bool {
	n := c.view.Node(row.NodeId)
	return n != nil && spec.Fits(svc, n)
}
