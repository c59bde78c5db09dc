package reconcile

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// whyMisplaced returns why a task must leave its node, or nil.
func (s *service) whyMisplaced(t *api.Task) *api.Phrase {
	n := s.node(t.NodeId)
	if n == nil {
		return nil
	}
	if s.view.LastOperationRow(t.SlotId).Busy() {
		return nil // the operation on its volumes decides where it runs
	}
	// A volume takes precedence over both a drain and an anchor.
	if s.isDrained(n) && s.volumeBlockingDrain(t) == "" {
		return phrase.NodeDrained(n.Name)
	}
	if why := s.whyApartFromAnchor(t); why != nil && s.tyingVolume(s.slot[t.SlotId], t) == nil {
		return why
	}
	return s.whyUnfit(n)
}

// whyUnfit returns why no task of the service may run on a node, or nil. The node either fails a constraint, or has no
// task of the service that a global one is near.
func (s *service) whyUnfit(n *api.Node) *api.Phrase {
	why, known := s.unfit[n.Id]
	if !known {
		if text := spec.FailedConstraint(s.svc.Spec, n); text != "" {
			why = phrase.NodeFails(n.Name, text)
		} else if s.isGlobalNear() && !s.hostsAnchor(n) {
			why = phrase.NodeLacksAnchor(n.Name, s.svc.Spec.Placement.Near)
		}
		s.unfit[n.Id] = why
	}
	return why
}

// isDrained reports whether a drain makes the service's tasks leave a node.
func (s *service) isDrained(n *api.Node) bool {
	if n.Availability != api.NodeDrain {
		return false
	}
	if s.isGlobalNear() && !n.DrainStops {
		return !s.hostsAnchor(n) // its task stays for as long as the other service has tasks there
	}
	return true
}
