package volume

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// checkNodes returns an error if the edit takes a sound copy from a service that can't run on the chosen one.
func (e *edit) checkNodes(chosen *api.Volume) error {
	for _, key := range e.keys {
		old, row := e.view.Volume(key), e.rows[key]
		if old.Id != chosen.Id || old.InTrash() || old.NodeId == chosen.NodeId || isInDoubt(e.view, old) {
			continue
		}
		taken := slices.DeleteFunc(slices.Clone(old.Slots), func(slot string) bool {
			return row != chosen && !row.InTrash() && slices.Contains(row.Slots, slot)
		})
		for _, id := range servicesOf(e.view, &api.Volume{Slots: taken}) {
			if why := e.misfit(e.view.Service(id), old, chosen); why != "" {
				return refuse(state.InUse, "cannot adopt volume %q on node %q, because that would leave service %q "+
					`without a node: %s; change that first, or set copies = "per_node" in its playbook to keep a copy `+
					"on each node", chosen.Id, chosen.NodeName, id, why)
			}
		}
	}
	return nil
}

// misfit returns why a service that can run on one copy can't run on another one, or "".
func (e *edit) misfit(svc *api.Service, from, to *api.Volume) string {
	v, n := e.view, e.view.Node(to.NodeId)
	mounts := slices.ContainsFunc(v.Mounters(from), func(s *api.ServiceSpec) bool { return s.Name == svc.Name })
	if n == nil || !mounts || svc.Spec.Mode == api.ModeGlobal || !spec.Fits(svc.Spec, v.Node(from.NodeId)) {
		return ""
	}
	if constraint := spec.Fails(svc.Spec, n); constraint != "" {
		return fmt.Sprintf("it needs %q", constraint)
	}
	// Other adoptions may come before their node is activated, such as the way back from a failed drain.
	if e.only && (n.Status != api.NodeUp || n.Availability != api.NodeActive) {
		return "that node is down, drained or paused"
	}
	slots := 0
	for _, id := range to.Slots {
		switch slot := v.Slot(id); {
		case !state.Declared(slot):
		case slot.ServiceId == svc.Id:
			slots++
		case hasSamePort(svc.Spec, v.Service(slot.ServiceId).GetSpec()):
			return fmt.Sprintf("it needs the same port of its node as %q", slot.ServiceId)
		}
	}
	if !place.FitsOneNode(svc.Spec, slots) {
		return fmt.Sprintf("its max_per_node or its ports don't allow %d replicas on one node", slots)
	}
	return ""
}

// hasSamePort reports whether two services keep the same port of their node for as long as they run.
func hasSamePort(a, b *api.ServiceSpec) bool {
	if a.Mode == api.ModeJob || b.GetMode() == api.ModeJob || place.Slots(a) == 0 {
		return false
	}
	return slices.ContainsFunc(a.Task.GetHostPorts(), func(p *api.HostPort) bool {
		return slices.ContainsFunc(b.GetTask().GetHostPorts(), func(q *api.HostPort) bool {
			return p.Port == q.Port && (p.Protocol == api.ProtocolUDP) == (q.Protocol == api.ProtocolUDP) &&
				(p.HostIp == "" || q.HostIp == "" || p.HostIp == q.HostIp)
		})
	})
}

// splitAdvice returns what to do about a row whose services use several copies. It only names an adoption that works.
func splitAdvice(v state.View, row *api.Volume) string {
	const keep = `to keep separate copies, set copies = "per_node" in its playbook (Compose: x-orch-copies)`
	request := &api.VolumeRequest{Volume: row.Id, Node: row.NodeId, Generation: &row.Generation, Only: true}
	if _, err := Adopt(v, request, "", time.Time{}); err != nil {
		return keep
	}
	return keep + "; otherwise, " + place.MergeAdvice(row)
}
