package draft

import (
	"cmp"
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
	targets := filter(eligible, func(n *api.Node) bool { return c.copyOn(row, n) == nil })
	// A move never replaces a copy.
	needsMerge := len(eligible) > 0 && len(targets) == 0
	laterStep := c.laterMove(row, targets)
	if needsMerge {
		laterStep = "keep one copy (" + advice.KeepOnlyAfterDeployment(c.copyOn(row, eligible[0])) + ")"
	}
	tied := usersOutside(c.oldGroups, row, eligible)
	switch {
	case len(tied) > 0:
		return "deploy constraints that let " + namesOf(tied) + " run on both nodes, then " + laterStep
	case needsMerge:
		return "keep one copy (" + c.mergeAdvice(c.copyOn(row, eligible[0])) + ") first"
	case len(targets) == 0:
		return "let a node meet the constraints, then " + laterStep
	}
	return c.moveFirst(row, targets...)
}

// moveFirst advises to move a row to the first of some nodes that can take it now, or says why none can.
func (c *dataCheck) moveFirst(row *api.Volume, targets ...*api.Node) string {
	trial := advice.On(c.view, time.Now())
	var refusal error
	for _, n := range targets {
		if n == nil {
			return "recover or abandon the data on the removed node first"
		}
		step, err := trial.Try(advice.Move(c.view, row, n), "")
		if err == nil {
			return advice.Text(step) + " first"
		}
		refusal = cmp.Or(refusal, err)
	}
	return fmt.Sprintf("move the volume once that is possible (%v)", refusal)
}

// laterMove names a move that can't be tried, because it needs another release or another node first.
func (c *dataCheck) laterMove(row *api.Volume, targets []*api.Node) string {
	destination := "NODE"
	if len(targets) == 1 {
		destination = targets[0].Name
	}
	sourceFlag := ""
	if len(c.allCopies(row)) > 1 {
		sourceFlag = " --node " + c.ledger.NodeName(row)
	}
	return fmt.Sprintf("run `orch volume move %s %s%s`", row.Id, destination, sourceFlag)
}

// copyOn returns the copy of a row's volume that is on a node, or nil.
func (c *dataCheck) copyOn(row *api.Volume, n *api.Node) *api.Volume {
	for _, other := range c.allCopies(row) {
		if other.NodeId == n.Id {
			return other
		}
	}
	return nil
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
