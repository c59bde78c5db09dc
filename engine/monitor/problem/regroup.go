package problem

import (
	"slices"
	"strings"

	"orch/engine/api"
)

// regroup folds the consequences of an acknowledged cause among themselves. Without the node that is down, its database
// leads the group of its clients. Its volume and that volume's backup join it too, as they are the same outage.
func regroup(consequences []Finding) []Finding {
	users := map[string]Subject{} // by the id of a volume, which its backup shares
	for _, f := range consequences {
		if f.Code == CodeVolumeUnusable {
			users[f.Subject.ID] = f.usedBy
		}
	}
	all := slices.Clone(consequences)
	for i, f := range all {
		if f.Subject.Kind == KindVolume || f.Subject.Kind == KindBackup {
			all[i] = f.causedBy(users[f.Subject.ID])
		}
	}
	return fold(all)
}

// unfoldAsShown is like Unfold, but what an acknowledged finding causes has the consequences that doctor shows for it.
func unfoldAsShown(found []Finding) (all []Finding) {
	for _, f := range found {
		all = append(all, f)
		if f.Acknowledgement == nil {
			all = append(all, f.Consequences...)
		} else {
			all = append(all, Unfold(regroup(f.Consequences))...)
		}
	}
	return all
}

// firstUser returns the first service that uses a volume, or the zero value.
func firstUser(v *api.VolumeStatus) Subject {
	if len(v.Slots) == 0 {
		return Subject{}
	}
	service, _, _ := strings.Cut(v.Slots[0], ".") // "shop/db.1"
	return subject(KindService, service)
}
