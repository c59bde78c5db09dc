package draft

import (
	"errors"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// This file and volume_*.go check a release against the data that exists. A row is one copy of a volume or a host's
// folder on one node. A place.Member is a slot, and a place.Group is the slots that share data, and so need one node.

// dataCheck compares a release with where its stack's data is.
type dataCheck struct {
	view           state.View
	ledger         *place.Ledger
	stack          *api.StackSpec
	groups, before *place.Groups // of stack, and of what runs now
	problems       []spec.Problem
	warnings       []string
}

// checkData refuses a release whose tasks couldn't run with their data, or would be second writers, and lists the
// volumes that it finds. What the stack runs with already is only a warning, so that it stays deployable.
func (d *Draft) checkData(v state.View) error {
	stack := d.Release.Spec
	c := &dataCheck{
		view: v, ledger: place.NewLedger(v), stack: stack,
		groups: place.GroupsIn(v, stack), before: place.GroupsIn(v, Running(v, stack.Name)),
	}
	// Groups come first, because checkReachable leaves out its advice if they have reported which copy to keep.
	for _, g := range c.groups.All() {
		c.checkGroup(g)
	}
	for _, svc := range stack.Services {
		if svc.Mode != api.ModeGlobal && len(svc.Task.GetMounts()) > 0 {
			c.checkStaysWithData(svc)
			c.checkSharedWithGlobal(svc)
		}
	}
	c.warnOfUndecidedCopies(d.isFromPlaybook())
	c.warnOfMemoryVolumes()
	c.checkVolumeOptions(d.isRollback)
	c.checkSecondWriters()
	c.checkBackups(d.hasNewContent) // a draft that only rolls back, scales or restarts gets warnings instead
	if len(c.problems) > 0 {
		var all []error
		for _, p := range c.problems {
			all = append(all, p)
		}
		return refusal(Invalid, errors.Join(all...))
	}
	d.Warnings = append(d.Warnings, c.warnings...)
	d.Volumes = c.plannedVolumes()
	return nil
}

// refuse adds a problem, unless it is listed already.
func (c *dataCheck) refuse(origin, format string, args ...any) {
	problem := spec.Problem{Origin: origin, Text: fmt.Sprintf(format, args...)}
	if !slices.Contains(c.problems, problem) {
		c.problems = append(c.problems, problem)
	}
}

// warn adds a warning, unless it is listed already.
func (c *dataCheck) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(c.warnings, text) {
		c.warnings = append(c.warnings, text)
	}
}

// report adds a problem, or only a warning if it is tolerated.
func (c *dataCheck) report(tolerated bool, origin, format string, args ...any) {
	if tolerated {
		c.warn(format, args...)
	} else {
		c.refuse(origin, format, args...)
	}
}

// checkStaysWithData refuses new constraints, and services to run near, that would separate a slot from its data. A
// slot mounts all of its own copies on one node, so the first one stands for them. These checks only report trouble
// early: if they miss a case, placement still keeps the task from starting without its data.
func (c *dataCheck) checkStaysWithData(svc *api.ServiceSpec) {
	old := c.before.Service(svc.Name)
	hasNewConstraints := old == nil || !slices.Equal(old.Placement.GetConstraints(), svc.Placement.GetConstraints())
	anchor := c.groups.Service(svc.Placement.GetNear())
	hasNewAnchor := anchor != nil && old.GetPlacement().GetNear() != anchor.Name
	for _, m := range place.MembersOf(svc) {
		rows, own := c.rowsOf(m)
		if len(rows) == 0 {
			continue
		}
		// This is empty unless the service runs as a global one, so old isn't nil in the first case.
		usedSince := c.usedAsGlobal(m)
		switch {
		case own && len(usedSince) > 0 && !c.fits(old, rows[0]):
			// The service was replicated, then global, and now becomes replicated again. As a global one, it couldn't
			// run on the node of the slot's own copy, so that copy lacks what it has written elsewhere since.
			c.refuseOlderCopy(svc, rows[0], usedSince[0])
		case hasNewConstraints:
			c.checkReachable(m, rows)
		case !own && !c.hasSameData(m):
			// The constraints are the same, but the slot gets data that exists already, perhaps on another node.
			c.checkReachable(m, rows)
		}
		if own && hasNewAnchor { // without own copies, rows only has candidates, which may be on several nodes
			c.checkNear(m, rows[0], anchor)
		}
	}
}

// checkNear refuses to run a slot, whose data is in row, near an anchor that has its data on another node.
func (c *dataCheck) checkNear(m place.Member, row *api.Volume, anchor *api.ServiceSpec) {
	// A slot is compared with the anchor's slot of the same number. If own is set, that has at least one copy.
	anchorRows, own := c.rowsOf(place.Member{Service: anchor, Key: m.Key})
	if !own || anchorRows[0].NodeId == row.NodeId {
		return
	}
	anchorNode := c.ledger.NodeName(anchorRows[0])
	c.refuse(m.Service.Origin, "service %q: %s of %s is on node %q, and that of %s on node %q, "+
		"so it can't run near that: run `orch volume move %s %s` first, or leave out near",
		m.Service.Name, described(row), c.slotOf(m.Service, m.Key), c.ledger.NodeName(row),
		c.slotOf(anchor, m.Key), anchorNode, row.Id, anchorNode)
}

// hasSameData reports whether a slot has the same data in the stack that runs.
func (c *dataCheck) hasSameData(m place.Member) bool {
	return slices.EqualFunc(c.groups.Data(m), c.before.Data(m), func(a, b spec.Data) bool { return a.Name == b.Name })
}

func (c *dataCheck) slotOf(svc *api.ServiceSpec, key string) string {
	return state.SlotID(spec.ServiceID(c.stack.Name, svc.Name), key)
}

// rowsOf returns the copies that decide where a slot runs. If the slot has copies already, it returns those, and own is
// true. Otherwise it returns the existing copies of its data that it could get, or else those of its group.
func (c *dataCheck) rowsOf(m place.Member) (rows []*api.Volume, own bool) {
	var others []*api.Volume
	for _, d := range c.groups.Data(m) {
		mine, theirs := c.ledger.PredictCopies(c.groups, c.stack.Name, m, d)
		rows = append(rows, mine...)
		others = append(others, theirs...)
	}
	if len(rows) > 0 {
		return rows, true
	}
	if g := c.groups.Of(m.Service.Name, m.Key); g != nil && len(others) == 0 {
		return c.rowsOfGroup(g), false
	}
	return others, false
}

// nodesFor returns the nodes that meet the constraints of all of some services.
func (c *dataCheck) nodesFor(services ...*api.ServiceSpec) []*api.Node {
	nodes := c.view.Nodes()
	for _, svc := range services {
		nodes = filter(nodes, func(n *api.Node) bool { return spec.Fits(svc, n) })
	}
	return nodes
}

// described returns the data of a row for people.
func described(row *api.Volume) string { return describedName(row.Name()) }

// describedName returns the name of a volume, or the path of a folder, for people.
func describedName(name string) string { return place.Described(name) }
