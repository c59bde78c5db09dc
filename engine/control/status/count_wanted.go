package status

import (
	"strconv"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/spec"
	"orch/engine/state"
)

// countWanted returns how many tasks the service should have.
func (s *summary) countWanted(slots []slotWithTasks) int32 {
	switch s.svc.Spec.Mode {
	case api.ModeReplicated:
		return state.Replicas(s.svc)
	case api.ModeJob:
		return max(s.svc.Spec.Job.GetCompletions(), 1)
	case api.ModeGlobal:
		// Neither nodes nor slots are enough alone: a paused node keeps its slot, and a new node has none yet.
		nodes := s.fittingNodes()
		for _, each := range slots {
			if state.IsRegular(each.slot) && !s.isFromEarlierPlacement(each.slot) {
				nodes[state.SlotNode(each.slot)] = true
			}
		}
		return int32(len(nodes))
	}
	return 0
}

// fittingNodes returns the nodes that are to have a task of a global service, by name, even before it has a slot there.
func (s *summary) fittingNodes() map[string]bool {
	anchor := s.svc.Spec.GetPlacement().GetNear()
	var anchorHosts map[string]bool
	if anchor != "" {
		anchorHosts = reconcile.Hosts(s.view, spec.ServiceID(s.svc.Stack, anchor))
	}
	fitting := map[string]bool{}
	for _, node := range s.view.Nodes() {
		isCandidate := anchor == "" || anchorHosts[node.Id]
		// CanRun checks the constraints, like Fits, and also that the service has an image for the node's platform.
		if isCandidate && node.Availability == api.NodeActive && spec.CanRun(s.svc.Spec, node) {
			fitting[node.Name] = true
		}
	}
	return fitting
}

// awaitsAnchor reports whether a global service is near another one that wants tasks, but has none yet.
func (s *summary) awaitsAnchor() bool {
	name := s.svc.Spec.GetPlacement().GetNear()
	if s.Mode != api.ModeGlobal || name == "" {
		return false
	}
	anchor := s.view.Service(spec.ServiceID(s.svc.Stack, name))
	return state.Replicas(anchor) > 0 && !anchor.Removed && len(reconcile.Hosts(s.view, anchor.Id)) == 0
}

// isFromEarlierPlacement reports whether a slot doesn't fit the service's mode, or a global service's constraints. It
// stays declared until the control loop has seen the release, but must not count for that release.
func (s *summary) isFromEarlierPlacement(slot *api.Slot) bool {
	if s.svc.Spec.Mode != api.ModeGlobal {
		// SlotNode is the key without a twin's "+". If that is no number, the slot is from when the service was global.
		_, err := strconv.Atoi(state.SlotNode(slot))
		return err != nil
	}
	n := s.view.NodeNamed(state.SlotNode(slot))
	return n == nil || !spec.Fits(s.svc.Spec, n)
}
