package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// wantsSlotOn reports whether a global service keeps or gets a slot on one of the nodes in the plan's scope.
func (s *service) wantsSlotOn(n *api.Node) bool {
	slot := s.slot[state.SlotID(s.svc.Id, s.keyOn(n))]
	if state.SlotRoleOf(slot).IsRemoved() {
		return s.getsNewSlot(n)
	}
	return s.keepsSlot(n)
}

// keepsSlot reports whether a node keeps its slot of a global service. It does so even if it is paused or down.
func (s *service) keepsSlot(n *api.Node) bool {
	return !s.isDrained(n) && s.whyUnfit(n) == nil && spec.MissingPlatform(s.svc.Spec.Task, n) == ""
}

func (s *service) getsNewSlot(n *api.Node) bool {
	return n.Availability == api.NodeActive && s.keepsSlot(n)
}

// keyOn returns the key of a global service's regular slot on n. That is "n1" or "n1+": a surge runs under the other
// key, and keeps it when it is adopted.
func (s *service) keyOn(n *api.Node) string {
	other := state.OtherKey(n.Name)
	if slot := s.slot[state.SlotID(s.svc.Id, other)]; state.IsRegular(slot) {
		return other
	}
	return n.Name
}

// isGlobalNear reports whether the service is global, but only runs on the nodes that have tasks of another service.
func (s *service) isGlobalNear() bool {
	return s.isGlobal() && s.svc.Spec.GetPlacement().GetNear() != ""
}

// hostsAnchor reports whether a node has tasks of the service that this one is near.
func (s *service) hostsAnchor(n *api.Node) bool {
	if s.hosts == nil {
		s.hosts = Hosts(s.view, spec.ServiceID(s.svc.Stack, s.svc.Spec.Placement.Near))
	}
	return s.hosts[n.Id]
}

// Hosts returns the nodes that have tasks of a service, by id. A task that has ended counts until its slot's next one
// has a node, so that a restart changes nothing.
func Hosts(v state.View, service string) map[string]bool {
	hosts := map[string]bool{}
	for slot, tasks := range v.SlotTasks(service) {
		placed := slices.DeleteFunc(tasks, func(t *api.Task) bool { return t.NodeId == "" }) // tasks is a copy
		for _, t := range placed {
			if state.Live(t) {
				hosts[t.NodeId] = true
			}
		}
		if t := state.Latest(placed); t != nil && !state.SlotRoleOf(slot).IsRemoved() {
			hosts[t.NodeId] = true
		}
	}
	return hosts
}
