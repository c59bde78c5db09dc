package volume

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// IsUnused reports whether a copy exists that no service or job uses, or would use at its next start. One that is
// asleep, stopped or scaled to 0 still uses its copies.
func IsUnused(v state.View, row *api.Volume) bool {
	// checkUnused covers the present: it fails if a slot or an operation uses the row.
	if !row.Exists || row.InTrash() || checkUnused(v, row) != nil {
		return false
	}
	// An unpinned volume is the same on every node, so tasks use it whatever its rows say. checkUnused only tests that
	// for managed volumes.
	if v.DeclarationOf(row) == state.Unpinned {
		return false
	}
	return !slices.ContainsFunc(v.ServicesOf(row.Stack()), func(svc *api.Service) bool {
		return !svc.Removed && mayReturnTo(v, svc, row)
	})
}

// mayReturnTo reports whether a future task of a service could get a row. That needs a slot which mounts the volume,
// and which either is listed in this row or has no other copy.
func mayReturnTo(v state.View, svc *api.Service, row *api.Volume) bool {
	data := v.DataOf(svc.Id, svc.Version)
	if len(data) == 0 {
		return false
	}
	// The name of a volume may depend on the slot and on the node.
	mounts := func(key string) bool {
		names := state.SlotNames(v, &api.Slot{ServiceId: svc.Id, Key: key, NodeId: row.NodeId})
		return slices.ContainsFunc(data, func(d spec.Data) bool { return d.NameFor(names) == row.Name() })
	}
	if svc.Spec.Mode == api.ModeGlobal {
		return mounts(row.NodeName) // its slots are named after their nodes
	}
	// A release is making a global service replicated, and the row is a copy of a global service (PerNode). A slot may
	// get it even if it has its own copy from earlier (see place/mode.go), which the last loop would miss. Slot 1
	// stands for all, as it exists with any number of replicas.
	if svc.StableSpec.GetMode() == api.ModeGlobal && row.PerNode && mounts("1") {
		return true
	}
	// Nobody knows with how many replicas a service will return that is scaled to 0, so all of its slots count.
	if place.Slots(svc.Spec) == 0 {
		for _, slot := range v.SlotsOf(svc.Id) {
			if slices.Contains(row.Slots, slot.Id) && mounts(slot.Key) {
				return true
			}
		}
	}
	others := otherLiveCopies(v, row)
	for _, member := range place.MembersOf(svc.Spec) { // the slots up to the highest possible count, at least one
		if !mounts(member.Key) {
			continue
		}
		slot := state.SlotID(svc.Id, member.Key)
		if slices.Contains(row.Slots, slot) || !isSlotListed(others, slot) {
			return true
		}
	}
	return false
}
