package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// IsExcess reports whether a slot was only added by autoscale, and has never found room. That says nothing about a
// version, so releases don't wait for the slot: a full cluster under load would otherwise roll back the fix for that
// load. The slots that the service starts with must have been placed. tasks are the slot's.
func (v View) IsExcess(svc *api.Service, tasks []*api.Task) bool {
	if svc.Spec.GetAutoscale() == nil || IsPinned(svc) {
		return false
	}
	latest := Latest(tasks)
	waitsForRoom := Wanted(latest) && phrase.IsNoNodeFits(latest.Wait.GetReasonPhrase())
	if !waitsForRoom || slices.ContainsFunc(tasks, isPlaced) {
		return false
	}
	return v.hasPlacedFirstCount(svc)
}

func isPlaced(t *api.Task) bool { return t.NodeId != "" }

// hasPlacedFirstCount reports whether as many slots of a service with autoscale have had a node as it starts with. With
// autoscale, Spec.Replicas is that first count; see spec.FirstCount.
func (v View) hasPlacedFirstCount(svc *api.Service) bool {
	placed := map[string]bool{}
	for t := range v.EachTaskOf(svc.Id) {
		if isPlaced(t) && IsRegular(v.Slot(t.SlotId)) {
			placed[t.SlotId] = true
		}
		if len(placed) >= int(svc.Spec.Replicas) {
			return true
		}
	}
	return false
}
