package volume

import (
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Remove puts all copies that a request names into the trash, unless one is in use. Some copies have no trash, and only
// lose their rows: folders and external volumes, whose files stay, and volumes that were never created. The same goes
// for a copy whose agent is too old for a trash, but the caller has to delete its data first.
func Remove(v state.View, r *api.VolumeRequest, by string, now time.Time) (*api.ChangeVolumes, error) {
	found, err := Find(v, r)
	if err != nil {
		return nil, err
	}
	live := filter(found, isLive)
	if len(live) == 0 {
		return nil, refuse(state.NotFound,
			"volume %q is in the trash already; `orch volume purge %[1]s` deletes it now",
			r.Volume)
	}
	e := newEdit(v, now)
	for _, row := range live {
		if err := checkUnused(v, row); err != nil {
			return nil, err
		}
		switch {
		case row.Unowned: // the row has to stay, or the node's next report would offer the copy again
			e.trash(row, phrase.TrashSetAside, by)
		case row.Kind != api.VolumeManaged, !row.Exists, HasNoTrash(v, row):
			e.forget(row)
		default:
			e.trash(row, phrase.TrashRemoved, by)
		}
	}
	return e.change(), nil
}

// HasNoTrash reports whether a row is on a node whose agent is too old to keep or purge a trash.
func HasNoTrash(v state.View, row *api.Volume) bool {
	n := v.Node(row.NodeId)
	return n != nil && !state.KnowsRows(n)
}

// checkUnused returns an error if a slot or an operation uses a row, or a task could at any time.
func checkUnused(v state.View, row *api.Volume) error {
	if users := Users(v, row); len(users) > 0 {
		return InUse(row.Id, row.NodeName, users)
	}
	// An unowned copy is only set aside and never deleted, so it may stay in use as an external volume.
	if slots := borrowers(v, row); len(slots) > 0 && !row.Unowned {
		return refuseBorrowed(row, slots)
	}
	if row.Kind == api.VolumeManaged && v.DeclarationOf(row) == state.Unpinned {
		return refuse(state.InUse, "volume %q is the same on every node, and its stack still declares it: remove the "+
			"service from its playbook, or the stack, first", row.Id)
	}
	return checkIdle(row)
}

// borrowers returns the slots that use a managed copy as an external volume, by its name in Docker.
func borrowers(v state.View, row *api.Volume) (slots []string) {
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

func refuseBorrowed(row *api.Volume, slots []string) error {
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
func Users(v state.View, row *api.Volume) []string {
	users := v.VolumeUsers(row)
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

// Purge has the copies in the trash that a request names deleted now. It returns nil if that is under way already. It
// has the signature of the other commands, but doesn't record the operator.
func Purge(v state.View, r *api.VolumeRequest, _ string, now time.Time) (*api.ChangeVolumes, error) {
	rows, err := findTrashed(v, r)
	if err != nil {
		return nil, err
	}
	e := newEdit(v, now)
	for _, row := range rows {
		isFirstRequest := isRetained(row) // a purge that is under way just goes on
		switch {
		case row.Busy():
			return nil, checkIdle(row)
		case v.Node(row.NodeId) == nil: // no agent could delete the data
			e.forget(row)
		// orch never deletes folders, external or former volumes, only their rows. forget keeps the row of a moved
		// folder until its node has seen it, and marks it with Purge, which deletes no files there. A repeated request
		// leaves that row as it is.
		case !isDiscoverable(row) && isFirstRequest:
			e.forget(row)
		case row.Unowned:
			return nil, refuse(state.InUse, "volume %q on node %q isn't this cluster's, so orch doesn't delete "+
				"it: run `docker volume rm %s` there", row.Id, row.NodeName, api.VolumeName(row.Id, row.Generation))
		case isFirstRequest && len(borrowers(v, row)) > 0:
			return nil, refuseBorrowed(row, borrowers(v, row))
		case HasNoTrash(v, row):
			return nil, refuse(state.InUse,
				"cannot purge volume %q: the agent of node %q is too old for that; upgrade it",
				row.Id, row.NodeName)
		default:
			e.modify(row).Trash.Purge = true
		}
	}
	return e.change(), nil
}

// Abandon gives up a copy that is missing, out of reach, mismatched or not the cluster's own, so that its slots start
// on an empty one. If the copy comes back, it is in the trash. A copy is mismatched if its service now declares another
// kind of volume or another runtime.
func Abandon(v state.View, r *api.VolumeRequest, by string, now time.Time) (*api.ChangeVolumes, error) {
	found, err := Find(v, r)
	if err != nil {
		return nil, err
	}
	live := filter(found, isLive)
	lost := filter(live, func(c *api.Volume) bool {
		isOutOfReach := c.Missing || !isNodeUp(v, c.NodeId)
		return isOutOfReach || c.Unowned || mismatch(v, c) != ""
	})
	switch {
	case len(live) == 0:
		return nil, refuse(state.NotFound, "volume %q is in the trash already", r.Volume)
	case len(lost) == 0:
		return nil, refuse(state.InUse, "volume %q isn't lost: node %q is up and has it; `orch volume move "+
			"%[1]s` takes it to another node, and `orch volume rm %[1]s` removes it once no service uses it",
			r.Volume, live[0].NodeName)
	case len(lost) > 1:
		return nil, refuseAmbiguous(lost)
	}
	row := lost[0]
	if err := checkIdle(row); err != nil {
		return nil, err
	}
	if !r.Force {
		// A replica needs a ready peer to fill it again, and its node must not have gone down just now.
		if err := checkReplaceable(v, row, now); err != nil {
			return nil, err
		}
	}
	why := phrase.TrashAbandoned
	// If an unowned row has Exists, the unowned volume has taken the place of the cluster's data, which is lost.
	if row.Unowned && !row.Exists {
		why = phrase.TrashSetAside // the cluster never had data in it, so nothing is lost
	}
	e := newEdit(v, now)
	e.trash(row, why, by)
	return e.change(), nil
}
