package volume

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// The reasons to refuse `orch volume adopt` or `undelete`. The chosen copy is the one that tasks are to use, and its
// rivals are the live copies that it replaces (choose.go). Both commands call checkCanReplace, but only adopt calls
// checkNodes.
//
// A copy is live if it is outside the trash. It is in doubt if it is missing, outdated or unowned, or if its node isn't
// up.

// checkCanReplace returns an error if a chosen copy can't take the place of its rivals now.
func checkCanReplace(v state.View, chosen *api.Volume, rivals []*api.Volume) error {
	if err := checkIdle(rivals...); err != nil {
		return err
	}
	if err := checkIdle(chosen); err != nil {
		return err
	}
	if err := checkFormer(v, chosen); err != nil {
		return err
	}
	// No copy may go to the trash for one whose data is absent. Without rivals, nothing is given up, so an undelete may
	// bring back even a row whose node was removed. Adopt has called checkPresent in any case.
	if len(rivals) == 0 {
		return nil
	}
	return checkPresent(v, chosen)
}

// checkComplete returns an error if a row is a snapshot that hasn't been filled.
func checkComplete(row *api.Volume) error {
	if state.IsIncomplete(row) {
		return refuse(state.InUse, "generation %d of volume %q is a snapshot that isn't complete, so it can't be used",
			row.Generation, row.Id)
	}
	return nil
}

// checkPresent returns an error unless a copy's data is on a node of the cluster.
func checkPresent(v state.View, row *api.Volume) error {
	if err := checkComplete(row); err != nil {
		return err
	}
	switch {
	case v.Node(row.NodeId) == nil:
		return refuse(state.InUse, "volume %q is on node %q, which was removed: join its host again first",
			row.Id, row.NodeName)
	case row.Missing:
		return refuse(state.InUse, "volume %q is gone from node %q: put it back first", row.Id,
			row.NodeName)
	case !row.Exists && !row.Unowned:
		return refuse(state.InUse, "volume %q on node %q has no data yet",
			row.Id, row.NodeName)
	}
	return nil
}

// checkFormer returns an error if a row stands for a Docker volume from before orch (`formerly`) that can't be adopted:
// its agent is too old, or another volume already uses that Docker volume.
func checkFormer(v state.View, row *api.Volume) error {
	if row.Former == "" {
		return nil
	}
	if HasNoTrash(v, row) { // which means that its agent is too old to know rows
		return refuse(state.InUse, "cannot use the Docker volume %q: the agent of node %q is too old for that; "+
			"upgrade it, or declare volume(%[1]q, external = True)", row.Former, row.NodeName)
	}
	for _, c := range v.VolumesAt(row.NodeId) {
		if c.Id == row.Id || c.InTrash() {
			continue
		}
		usesAsExternal := c.Kind == api.VolumeExternal && c.Name() == row.Former && len(v.VolumeUsers(c)) > 0
		hasAdopted := c.Adopted && c.Former == row.Former
		if usesAsExternal || hasAdopted {
			return refuse(state.InUse, "the Docker volume %q on node %q already has the data of volume %q: "+
				"`orch volume abandon %s --node %[2]s` lets the tasks start on an empty one",
				row.Former, row.NodeName, c.Id, row.Id)
		}
	}
	return nil
}

// checkNodes returns an error if the edit takes a usable copy from a service that can't run on the chosen one. For
// example, db has a constraint for node a, and would wait forever if its data were on b. It runs when the edit is
// complete. e.keys names the changed rows, e.view has them as they were, and e.rows has their changed clones. chosen is
// one of those clones, and already lists its new slots.
func (e *edit) checkNodes(chosen *api.Volume) error {
	for _, key := range e.keys {
		old := e.view.Volume(key)
		if old.Id != chosen.Id || old.NodeId == chosen.NodeId {
			continue // no slot changes its node because of this row
		}
		if old.InTrash() || isInDoubt(e.view, old) {
			continue // its slots couldn't run on it anyway
		}
		moving := old.Slots
		// A rival that stays live only loses some slots. All of them move if it has gone to the trash, or if this is
		// the chosen row itself, which adoptOn has pointed to another node.
		if row := e.rows[key]; row != chosen && isLive(row) {
			moving = without(old.Slots, row.Slots)
		}
		for _, id := range servicesOf(e.view, moving) {
			if why := e.misfit(e.view.Service(id), old, chosen); why != "" {
				return refuse(state.InUse, "cannot adopt volume %q on node %q, because that would leave service %q "+
					`without a node: %s; change that first, or set copies = "per_node" in its playbook to keep a copy `+
					"on each node", chosen.Id, chosen.NodeName, id, why)
			}
		}
	}
	return nil
}

// misfit returns why a service that can run on one copy can't run on another one, or "". The node of from must exist,
// which it does if that copy isn't in doubt.
func (e *edit) misfit(svc *api.Service, from, to *api.Volume) string {
	v := e.view
	n := v.Node(to.NodeId)
	if n == nil || svc.Spec.Mode == api.ModeGlobal {
		return "" // there is no node to compare with, or the service's slots don't change their nodes
	}
	stillMounts := slices.ContainsFunc(v.Mounters(from), func(s *api.ServiceSpec) bool { return s.Name == svc.Name })
	if !stillMounts || !spec.Fits(svc.Spec, v.Node(from.NodeId)) {
		return "" // it doesn't run on its present copy either, so it loses nothing
	}
	if constraint := spec.Fails(svc.Spec, n); constraint != "" {
		return fmt.Sprintf("it needs %q", constraint)
	}
	// Only a merge with --only needs an active node. Other adoptions may come before their node is activated, such as
	// the way back from a failed drain.
	if e.replacesAll && (n.Status != api.NodeUp || n.Availability != api.NodeActive) {
		return "that node is down, drained or paused"
	}
	// All slots of the chosen copy will run on its node, so they must fit there together.
	slots := 0
	for _, id := range to.Slots {
		slot := v.Slot(id)
		if !state.Declared(slot) {
			continue
		}
		if slot.ServiceId == svc.Id {
			slots++
		} else if hasSamePort(svc.Spec, v.Service(slot.ServiceId).GetSpec()) {
			return fmt.Sprintf("it needs the same port of its node as %q", slot.ServiceId)
		}
	}
	if !place.FitsOneNode(svc.Spec, slots) {
		return fmt.Sprintf("its max_per_node or its ports don't allow %d replicas on one node", slots)
	}
	return ""
}

// hasSamePort reports whether two services keep the same port of their node for as long as they run. Only a's count is
// checked, because the caller has found b through one of its regular slots.
func hasSamePort(a, b *api.ServiceSpec) bool {
	if a.Mode == api.ModeJob || b.GetMode() == api.ModeJob || place.Slots(a) == 0 {
		return false // a job frees its port when it ends, and a service without replicas needs none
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
