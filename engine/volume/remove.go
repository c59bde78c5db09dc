package volume

import (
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
		case row.Kind != api.VolumeManaged, !row.Exists, HasOldAgent(v, row):
			e.forget(row)
		default:
			e.trash(row, phrase.TrashRemoved, by)
		}
	}
	return e.change(), nil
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
		if err := e.purge(row); err != nil {
			return nil, err
		}
	}
	return e.change(), nil
}

func (e *edit) purge(row *api.Volume) error {
	if err := checkIdle(row); err != nil {
		return err
	}
	if e.view.Node(row.NodeId) == nil {
		e.forget(row) // no agent could delete the data
		return nil
	}
	// A repeated request must leave the row as it is, until the node has seen it. And it is too late to protect a
	// stack that has begun to mount the copy since the first one.
	isFirstRequest := !isBeingPurged(row)
	if isFirstRequest && !isNamedByOrch(row) {
		e.forget(row) // orch never deletes folders, external or former volumes, only their rows
		return nil
	}
	if row.Unowned {
		return refuse(state.InUse, "volume %q on node %q isn't this cluster's, so orch doesn't delete "+
			"it: run `docker volume rm %s` there", row.Id, row.NodeName, api.VolumeName(row.Id, row.Generation))
	}
	if slots := externalUsers(e.view, row); isFirstRequest && len(slots) > 0 {
		return refuseUsedAsExternal(row, slots)
	}
	if HasOldAgent(e.view, row) {
		return refuse(state.InUse, "cannot purge volume %q: the agent of node %q is too old for that; upgrade it",
			row.Id, row.NodeName)
	}
	e.modify(row).Trash.Purge = true
	return nil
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
		return nil, NothingToAbandon.Refuse(live[0],
			refuse(state.InUse, "volume %q isn't lost: node %q is up and has it", r.Volume, live[0].NodeName))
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
