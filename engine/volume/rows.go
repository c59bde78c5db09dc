package volume

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// Facts about rows that several commands need, and helpers for lists of rows.

// isLive reports whether a row is outside the trash.
func isLive(row *api.Volume) bool { return !row.InTrash() }

func isBeingPurged(row *api.Volume) bool { return row.Trash.GetPurge() }

// isNamedByOrch reports whether an agent finds a copy even without its row, because orch has named it. That excludes
// folders, external volumes and former volumes.
func isNamedByOrch(row *api.Volume) bool { return row.Kind == api.VolumeManaged && row.Former == "" }

// CanFreeRoom reports whether a row is in the trash, and purging it would delete files from its node.
func CanFreeRoom(row *api.Volume) bool {
	isKept := row.InTrash() && !isBeingPurged(row)
	isOnDisk := hadFiles(row) && !row.Missing
	return isKept && isOnDisk && IsPurgeable(row)
}

// IsPurgeable reports whether orch deletes a copy's files when it is purged from the trash.
func IsPurgeable(row *api.Volume) bool { return isNamedByOrch(row) && !row.Unowned }

// hadFiles reports whether a copy had files when its node last saw it.
func hadFiles(row *api.Volume) bool { return row.Exists && !row.Empty }

// needsOperator reports whether tasks can't use a copy even if its node is up.
func needsOperator(row *api.Volume) bool { return row.Missing || row.Outdated || row.Unowned }

// isUnusable reports whether tasks can't use a row until its node or its data is back, or an operator decides.
func isUnusable(v state.View, row *api.Volume) bool {
	return needsOperator(row) || !isNodeUp(v, row.NodeId)
}

// isNodeUp reports whether a node, given by its id, is neither down nor removed.
func isNodeUp(v state.View, id string) bool { return v.Node(id).GetStatus() == api.NodeUp }

func sharesSlot(a, b *api.Volume) bool {
	return slices.ContainsFunc(a.Slots, func(id string) bool { return slices.Contains(b.Slots, id) })
}

// sharesNodeOrSlot reports whether only one of two copies of a volume can be live: a node or a slot has only one.
func sharesNodeOrSlot(a, b *api.Volume) bool { return a.NodeId == b.NodeId || sharesSlot(a, b) }

// isGlobalSlot reports whether a slot exists, and belongs to a global service.
func isGlobalSlot(v state.View, slot string) bool {
	return v.Service(v.Slot(slot).GetServiceId()).GetSpec().GetMode() == api.ModeGlobal
}

// areAllGlobal reports whether a list of slots, which may be empty, only has global ones.
func areAllGlobal(v state.View, slots []string) bool {
	for _, slot := range slots {
		if !isGlobalSlot(v, slot) {
			return false
		}
	}
	return true
}

// servicesOf returns the sorted ids of the declared services that slots belong to, even if those were scaled away.
func servicesOf(v state.View, slots []string) (ids []string) {
	for _, slot := range slots {
		id, _, _ := strings.Cut(slot, ".")
		if svc := v.Service(id); svc != nil && !svc.Removed {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// groupsOf returns who uses which data in the newest release of a row's stack.
func groupsOf(v state.View, row *api.Volume) *place.Groups {
	release := v.Release(row.Stack(), v.Stack(row.Stack()).GetRelease())
	return place.GroupsIn(v, release.GetSpec())
}

// otherLiveCopies returns the live rows of a row's volume, without that row.
func otherLiveCopies(v state.View, row *api.Volume) []*api.Volume {
	return filter(v.Copies(row.Id), func(c *api.Volume) bool { return isLive(c) && c.Number != row.Number })
}

// isSlotListed reports whether one of the rows has the data of a slot.
func isSlotListed(rows []*api.Volume, slot string) bool {
	return slices.ContainsFunc(rows, func(row *api.Volume) bool { return slices.Contains(row.Slots, slot) })
}

// without returns the slots that aren't excluded, in a new slice.
func without(slots, excluded []string) []string {
	return slices.DeleteFunc(slices.Clone(slots), func(id string) bool { return slices.Contains(excluded, id) })
}

// filter returns the rows that match, in a new slice.
func filter(rows []*api.Volume, matches func(*api.Volume) bool) (matching []*api.Volume) {
	for _, row := range rows {
		if matches(row) {
			matching = append(matching, row)
		}
	}
	return matching
}

// prefer returns the rows that are better, or all if none is.
func prefer(rows []*api.Volume, isBetter func(*api.Volume) bool) []*api.Volume {
	if better := filter(rows, isBetter); len(better) > 0 {
		return better
	}
	return rows
}
