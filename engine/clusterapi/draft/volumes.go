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
	for _, g := range c.groups.All() {
		c.together(g)
	}
	for _, svc := range stack.Services {
		if svc.Mode != api.ModeGlobal && len(svc.Task.GetMounts()) > 0 {
			c.stays(svc)
			c.besideGlobal(svc)
		}
	}
	c.undecided(d.bundle != nil)
	c.inMemory()
	c.unappliedChanges(d.isRollback)
	c.secondWriters()
	c.backups(d.newContent)
	if len(c.problems) > 0 {
		var all []error
		for _, p := range c.problems {
			all = append(all, p)
		}
		return refusal(Invalid, errors.Join(all...))
	}
	d.Warnings, d.Volumes = append(d.Warnings, c.warnings...), c.found()
	return nil
}

// Running returns the spec that a stack runs or is being updated to, or nil if there is no such stack.
func Running(v state.View, stack string) *api.StackSpec {
	if st := v.Stack(stack); st != nil && !st.Removed {
		return Effective(v, st)
	}
	return nil
}

// report adds a problem once, or a warning if it is tolerated.
func (c *dataCheck) report(tolerated bool, origin, format string, args ...any) {
	p := spec.Problem{Origin: origin, Text: fmt.Sprintf(format, args...)}
	switch {
	case tolerated && !slices.Contains(c.warnings, p.Text):
		c.warnings = append(c.warnings, p.Text)
	case !tolerated && !slices.Contains(c.problems, p):
		c.problems = append(c.problems, p)
	}
}

// stays refuses new constraints, and services to run near, that would separate a slot from its data.
func (c *dataCheck) stays(svc *api.ServiceSpec) {
	old := c.before.Service(svc.Name)
	sameNodes := old != nil && slices.Equal(old.Placement.GetConstraints(), svc.Placement.GetConstraints())
	near := c.groups.Service(svc.Placement.GetNear())
	for _, m := range place.MembersOf(svc) {
		rows, own := c.rowsOf(m)
		if len(rows) == 0 {
			continue
		}
		if used := c.usedAsGlobal(m); own && len(used) > 0 && !c.fits(old, rows[0]) {
			c.olderCopy(svc, rows[0], used[0])
		} else if !sameNodes || !own && !c.hasSameData(m) {
			c.reachable(m, rows)
		}
		if near == nil || !own || old.GetPlacement().GetNear() == near.Name {
			continue
		}
		if theirs, own := c.rowsOf(place.Member{Service: near, Key: m.Key}); own && theirs[0].NodeId != rows[0].NodeId {
			there := c.ledger.NodeName(theirs[0])
			c.report(false, svc.Origin, "service %q: %s of %s is on node %q, and that of %s on node %q, "+
				"so it can't run near that: run `orch volume move %s %s` first, or leave out near",
				svc.Name, described(rows[0]), c.slotOf(svc, m.Key), c.ledger.NodeName(rows[0]),
				c.slotOf(near, m.Key), there, rows[0].Id, there)
		}
	}
}

// hasSameData reports whether a slot has the same data in the stack that runs.
func (c *dataCheck) hasSameData(m place.Member) bool {
	return slices.EqualFunc(c.groups.Data(m), c.before.Data(m), func(a, b spec.Data) bool { return a.Name == b.Name })
}

func (c *dataCheck) slotOf(svc *api.ServiceSpec, key string) string {
	return state.SlotID(spec.ServiceID(c.stack.Name, svc.Name), key)
}

// rowsOf returns the rows that list a slot or, if own is false, those that it or its group would use.
func (c *dataCheck) rowsOf(m place.Member) (rows []*api.Volume, own bool) {
	var others []*api.Volume
	for _, d := range c.groups.Data(m) {
		mine, theirs := c.ledger.Known(c.groups, c.stack.Name, m, d)
		rows, others = append(rows, mine...), append(others, theirs...)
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
	return slices.DeleteFunc(slices.Clone(c.view.Nodes()), func(n *api.Node) bool {
		return slices.ContainsFunc(services, func(svc *api.ServiceSpec) bool { return !spec.Fits(svc, n) })
	})
}

// described returns the data of a row for people.
func described(row *api.Volume) string { return describedName(row.Name()) }

// describedName returns the name of a volume, or the path of a folder, for people.
func describedName(name string) string { return place.Described(name) }
