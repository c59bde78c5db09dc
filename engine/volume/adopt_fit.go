package volume

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// checkSlotsCanFollow returns an error if an adoption takes a usable copy from a service that can't run on the adopted
// one. For example, db has a constraint for node a, and would wait forever if its data were on b. adopted is the row as
// it is going to be stored, with all of its new slots.
func (c choice) checkSlotsCanFollow(h handover, adopted *api.Volume) error {
	if h.from.NodeId == adopted.NodeId {
		return nil
	}
	for _, id := range servicesOf(c.view, h.slots) {
		svc := c.view.Service(id)
		if svc.Spec.Mode == api.ModeGlobal || !canRunOn(c.view, svc, h.from) {
			continue // its slots don't change their nodes, or have nothing to lose
		}
		if err := cmp.Or(checkFit(c.view, svc, adopted), c.checkNodeIsActive(adopted)); err != nil {
			return refuse(state.InUse, "cannot adopt volume %q on node %q, because that would leave service %q "+
				`without a node: %v; change that first, or set copies = "per_node" in its playbook to keep a copy `+
				"on each node", adopted.Id, adopted.NodeName, id, err)
		}
	}
	return nil
}

// canRunOn reports whether a service still mounts a copy, and could start a task on it now.
func canRunOn(v state.View, svc *api.Service, row *api.Volume) bool {
	if isUnusable(v, row) || !spec.Fits(svc.Spec, v.Node(row.NodeId)) {
		return false
	}
	return isMountedBy(v, row, svc)
}

func isMountedBy(v state.View, row *api.Volume, svc *api.Service) bool {
	return slices.ContainsFunc(v.Mounters(row), func(s *api.ServiceSpec) bool { return s.Name == svc.Name })
}

// checkNodeIsActive returns an error if a merge with --only goes to a node that takes no tasks. Other adoptions may
// come before their node is activated, such as the way back from a failed drain.
func (c choice) checkNodeIsActive(adopted *api.Volume) error {
	node := c.view.Node(adopted.NodeId)
	if c.replacesAll && (node.Status != api.NodeUp || node.Availability != api.NodeActive) {
		return errors.New("that node is down, drained or paused")
	}
	return nil
}

// checkFit returns why a service can't run on the node of a chosen copy, or nil.
func checkFit(v state.View, svc *api.Service, chosen *api.Volume) error {
	node := v.Node(chosen.NodeId)
	if constraint := spec.FailedConstraint(svc.Spec, node); constraint != "" {
		return fmt.Errorf("it needs %q", constraint)
	}
	// All slots of the chosen copy will run on its node, so they must fit there together.
	needsPorts := place.Slots(svc.Spec) > 0 // not while it is scaled to zero
	replicas := 0
	for _, id := range chosen.Slots {
		slot := v.Slot(id)
		if !state.IsRegular(slot) {
			continue
		}
		if slot.ServiceId == svc.Id {
			replicas++
		} else if needsPorts && hasSamePort(svc.Spec, v.Service(slot.ServiceId).GetSpec()) {
			return fmt.Errorf("it needs the same port of its node as %q", slot.ServiceId)
		}
	}
	if !place.FitsOneNode(svc.Spec, replicas) {
		return fmt.Errorf("its max_per_node or its ports don't allow %d replicas on one node", replicas)
	}
	return nil
}

// hasSamePort reports whether two services keep the same port of their node for as long as they run.
func hasSamePort(a, b *api.ServiceSpec) bool {
	if a.Mode == api.ModeJob || b.GetMode() == api.ModeJob {
		return false // a job frees its port when it ends
	}
	for _, p := range a.Task.GetHostPorts() {
		for _, q := range b.GetTask().GetHostPorts() {
			// All protocols but UDP use TCP.
			sameProtocol := (p.Protocol == api.ProtocolUDP) == (q.Protocol == api.ProtocolUDP)
			sameAddress := p.HostIp == "" || q.HostIp == "" || p.HostIp == q.HostIp // "" stands for all addresses
			if p.Port == q.Port && sameProtocol && sameAddress {
				return true
			}
		}
	}
	return false
}
