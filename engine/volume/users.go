package volume

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// checkUnused returns an error if a slot or an operation uses a row, or a task could at any time.
func checkUnused(v state.View, row *api.Volume) error {
	if users := Users(v, row); len(users) > 0 {
		return InUse(row.Id, row.NodeName, users)
	}
	// An unowned copy is only set aside and never deleted, so it may stay in use as an external volume.
	if slots := externalUsers(v, row); len(slots) > 0 && !row.Unowned {
		return refuseUsedAsExternal(row, slots)
	}
	if row.Kind == api.VolumeManaged && v.DeclarationOf(row) == state.Unpinned {
		return refuse(state.InUse, "volume %q is the same on every node, and its stack still declares it: remove the "+
			"service from its playbook, or the stack, first", row.Id)
	}
	return checkIdle(row)
}

// externalUsers returns the slots that use a managed copy as an external volume, by its name in Docker.
func externalUsers(v state.View, row *api.Volume) (slots []string) {
	if row.Kind != api.VolumeManaged || row.Runtime != api.RuntimeDocker {
		return nil
	}
	name := api.VolumeName(row.Id, row.Generation)
	// VolumesAt includes rows that an operation is still bringing to the node, so NodeId is compared again.
	for _, other := range v.VolumesAt(row.NodeId) {
		if other.Kind == api.VolumeExternal && other.NodeId == row.NodeId && other.Name() == name {
			slots = append(slots, v.VolumeUsers(other)...)
		}
	}
	return slots
}

func refuseUsedAsExternal(row *api.Volume, slots []string) error {
	return refuse(state.InUse, "volume %q on node %q is used by %s, as the external volume %s: remove the service "+
		"from its playbook, or the stack, first",
		row.Id, row.NodeName, strings.Join(slots, ", "), api.VolumeName(row.Id, row.Generation))
}

// InUse returns the error for a volume that can't be removed, as slots use it.
func InUse(id, node string, slots []string) error {
	return refuse(state.InUse, "volume %q on node %q is used by %s: remove the service from its playbook, or "+
		"the stack, first", id, node, strings.Join(slots, ", "))
}

// Users returns the slots that use a row. View.VolumeUsers only considers the slots that the row lists. This also reads
// the tasks on the row's node, to find the users of a volume that isn't pinned.
func Users(v state.View, row *api.Volume) (users []string) {
	if !state.IsUnfilled(row) { // a slot only waits for such a row, and removing the row lets it start empty
		users = v.VolumeUsers(row)
	}
	for _, t := range v.TasksOn(row.NodeId) {
		if row.InTrash() || !state.Live(t) || v.Service(t.ServiceId).GetStack() != row.Stack() {
			continue
		}
		for _, m := range v.Version(t.ServiceId, t.Version).GetTask().GetMounts() {
			if m.Type == api.MountVolume && state.NamesOf(v, t).Fill(m.Source) == row.Name() {
				users = append(users, t.SlotId)
			}
		}
	}
	slices.Sort(users)
	return slices.Compact(users)
}
