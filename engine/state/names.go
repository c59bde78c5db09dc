package state

import (
	"strings"

	"orch/engine/api"
)

// NamesOf returns the values of a task's placeholders.
func NamesOf(v View, t *api.Task) api.TaskNames {
	key := strings.TrimPrefix(t.SlotId, t.ServiceId+".")
	names := SlotNames(v, &api.Slot{ServiceId: t.ServiceId, Key: key, NodeId: t.NodeId})
	names.ID = t.Id
	return names
}

// SlotNames returns the values of the placeholders that all tasks of a slot share on its node. A
// surge of a global service has the names of the slot that it replaces.
func SlotNames(v View, s *api.Slot) api.TaskNames {
	svc := v.Service(s.ServiceId)
	names := api.TaskNames{
		Slot: SlotNode(s), Node: v.Node(s.NodeId).GetName(), Service: svc.GetName(), Stack: svc.GetStack(),
		Label: func(name string) string { return v.Node(s.NodeId).GetLabels()[name] },
	}
	if svc.GetSpec().GetMode() == api.ModeGlobal { // its slots are named after their nodes, even before placement
		names.Node = names.Slot
	}
	return names
}
