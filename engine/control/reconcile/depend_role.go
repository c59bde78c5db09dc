package reconcile

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// whyRoleUnmet returns why no ready task of another service has the role that a dependency names, or nil if one does.
func (s *service) whyRoleUnmet(d *api.Dependency, other *api.Service) *api.Phrase {
	holders := s.view.RoleHolders(other.Id, d.Role)
	if len(holders) == 0 {
		return phrase.RoleVacant(d.Role)
	}
	if spec.FindRole(other.Spec.Task, d.Role).GetSingle() {
		holders = holders[:1] // only the task that got the role last gets its traffic
	}
	for _, t := range holders {
		if s.whyHolderUnusable(d, other, t) == nil {
			return nil
		}
	}
	return s.whyHolderUnusable(d, other, holders[0])
}

func (s *service) whyHolderUnusable(d *api.Dependency, other *api.Service, t *api.Task) *api.Phrase {
	slot := slotName(d, other, t.SlotId)
	n := s.node(t.NodeId)
	switch {
	case n.GetStatus() == api.NodeDown:
		return phrase.SlotOnDownNode(slot, n.Name)
	case !s.isServing(t):
		return phrase.RoleUnready(slot, d.Role)
	case !s.isReported(t):
		return phrase.SlotUnreported(slot, n.GetName())
	}
	return nil
}
