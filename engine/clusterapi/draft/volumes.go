package draft

import (
	"errors"
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// This file and volume_*.go check a release against the data that exists. A place.Member is a slot, and a place.Group
// is the slots that share data, and so need one node.

// dataCheck compares a release with where its stack's data is.
type dataCheck struct {
	view                  state.View
	ledger                *place.Ledger
	draft                 *Draft
	old, next             *api.StackSpec
	oldGroups, nextGroups *place.Groups

	problems []error
	warnings []string
}

// checkData refuses a release whose tasks couldn't run with their data, or would be second writers, and lists the
// volumes that it finds. What the stack runs with already is only a warning, so that it stays deployable. It leaves the
// default number of copies in the spec.
func (d *Draft) checkData(v state.View) error {
	stack := d.Release.Spec
	old := Running(v, stack.Name)
	c := &dataCheck{
		view: v, ledger: place.NewLedger(v), draft: d,
		old: old, oldGroups: place.GroupsIn(v, old), next: stack, nextGroups: place.GroupsIn(v, stack),
	}
	c.settleDefaultCopies()
	// Groups come first, because checkReachable leaves out its advice if they have reported which copy to keep.
	for _, group := range c.nextGroups.All() {
		c.checkGroup(group)
	}
	for _, svc := range stack.Services {
		if svc.Mode != api.ModeGlobal && len(svc.Task.GetMounts()) > 0 {
			c.checkStaysWithData(svc)
			c.checkSharedWithGlobal(svc)
			c.checkReplicasOfWriter(svc)
		}
	}
	c.checkUndecidedCopies()
	c.checkMemoryVolumes()
	c.checkVolumeOptions()
	c.checkSecondWriters(v.Stack(stack.Name).GetStopped() && !d.KeepStopped && !d.isRollback)
	c.checkBackups()
	if len(c.problems) > 0 {
		return refusal(Invalid, errors.Join(c.problems...))
	}
	d.warn(c.warnings...)
	d.Volumes = c.plannedVolumes()
	return nil
}

// refuse adds a problem, unless it is listed already.
func (c *dataCheck) refuse(origin, format string, args ...any) {
	c.problems = appendNew[error](c.problems, spec.Problem{Origin: origin, Text: fmt.Sprintf(format, args...)})
}

// warn adds a warning, unless it is listed already.
func (c *dataCheck) warn(format string, args ...any) {
	c.warnings = appendNew(c.warnings, fmt.Sprintf(format, args...))
}

// refuseUnless adds a problem, or only a warning if it is tolerated.
func (c *dataCheck) refuseUnless(tolerated bool, origin, format string, args ...any) {
	if tolerated {
		c.warn(format, args...)
	} else {
		c.refuse(origin, format, args...)
	}
}

func (c *dataCheck) slotOf(svc *api.ServiceSpec, key string) string {
	return state.SlotID(spec.ServiceID(c.next.Name, svc.Name), key)
}

// nodesFor returns the nodes that meet the constraints of all of some services.
func (c *dataCheck) nodesFor(services ...*api.ServiceSpec) []*api.Node {
	nodes := c.view.Nodes()
	for _, svc := range services {
		nodes = filter(nodes, func(n *api.Node) bool { return spec.Fits(svc, n) })
	}
	return nodes
}

// describeRow returns the data of a row for people.
func describeRow(row *api.Volume) string { return describedName(row.Name()) }

// describedName returns the name of a volume, or the path of a folder, for people.
func describedName(name string) string { return place.Described(name) }
