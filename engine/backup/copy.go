package backup

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// Backups name the copy of a volume that they are from. If a service has two replicas, the copy of db.1 has the name
// "", and the other one is named "shop/db.2". A global service's copies are named after their nodes.

// CopyOf returns the Backup.copy of a row. It is empty for the data of a service's first slot, whether or not there are
// others, so that scaling doesn't change it.
func CopyOf(v state.View, row *api.Volume) string {
	if row.PerNode {
		return row.NodeName
	}
	if len(row.Slots) == 0 || isUnnamedCopy(v, row) {
		return ""
	}
	return slices.MinFunc(row.Slots, state.CompareSlots)
}

// isUnnamedCopy reports whether a row has the data of a first slot. Several services may each have their own copy of
// one volume. Their backups must stay apart, so outside the trash only the oldest such row counts.
func isUnnamedCopy(v state.View, row *api.Volume) bool {
	if !hasFirstSlot(row) {
		return false
	}
	if row.InTrash() {
		return true
	}
	for _, other := range v.Copies(row.Id) {
		if other.Number < row.Number && !other.InTrash() && hasFirstSlot(other) {
			return false
		}
	}
	return true
}

func hasFirstSlot(row *api.Volume) bool {
	return !row.PerNode && slices.ContainsFunc(row.Slots, func(id string) bool { return strings.HasSuffix(id, ".1") })
}

// isOfRow reports whether a backup has the data of a row. A copy is named after its lowest slot (CopyOf), which changes
// if a lower slot joins the row. So a backup that is named after any of the row's slots counts too.
func isOfRow(v state.View, b *api.Backup, row *api.Volume) bool {
	return b.Copy == CopyOf(v, row) || slices.Contains(row.Slots, b.Copy)
}

// backupsOfRow returns the backups that have the data of a row, newest first.
func backupsOfRow(v state.View, row *api.Volume) []*api.Backup {
	return filter(Unexpired(v, row.Id), func(b *api.Backup) bool { return isOfRow(v, b, row) })
}
