package place

import (
	"cmp"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Why no task can start on a row, and what to tell the operator.

// whyUnusable returns why no task can start on a row, or nil.
func (l *Ledger) whyUnusable(row *api.Volume) *api.Phrase {
	if why := l.whyOutOfReach(row); why != nil {
		return why
	}
	return Fault(l.view, row)
}

// whyOutOfReach returns the wait for a row whose node is down or was removed, or nil.
func (l *Ledger) whyOutOfReach(row *api.Volume) *api.Phrase {
	if !l.storesRows {
		return nil // the commands that these waits advise don't work yet, so the scheduler gives the reason
	}
	node := l.view.Node(row.NodeId)
	if node == nil {
		return Lost(l.view, row, phrase.VolumeOnRemovedNode(row.Id, row.NodeName))
	}
	if node.Status == api.NodeDown {
		return Lost(l.view, row, phrase.VolumeOnDownNode(row.Id, node.Name))
	}
	return nil
}

// Lost returns the wait for a row whose data is missing or out of reach. It names the best way to get the data back.
// If there is none, it is just why.
func Lost(v state.View, row *api.Volume, why *api.Phrase) *api.Phrase {
	if isBeforeCommit(row) && volumeop.Of(row.Operation).Restores {
		return phrase.AwaitsCommit(volumeop.Of(row.Operation).Noun, row.Id) // the data is already on its way back
	}
	isNodeDown := v.Node(row.NodeId).GetStatus() == api.NodeDown

	// The peers of a replica have newer data than any backup, so a backup isn't mentioned.
	if v.CanRefill(row) {
		switch {
		case row.Missing:
			return why // the texts below are about a lost node
		case isNodeDown:
			return phrase.ReplicaOnDownNode(row.Id, row.NodeName)
		default:
			return phrase.ReplicaLost(row.Id, row.NodeName)
		}
	}
	if !v.HasBackup(row.Id) {
		return why
	}
	if isNodeDown {
		return phrase.BackedUp(row.Id, why) // the node may return, so this only mentions the backup
	}
	return phrase.Recoverable(row.Id, why) // this advises `orch volume recover`
}

// Fault returns why the agent of a row's node starts no task on it, or nil.
func Fault(v state.View, row *api.Volume) *api.Phrase {
	if row == nil || !isFaulty(row) {
		return nil
	}
	node := cmp.Or(v.Node(row.NodeId).GetName(), row.NodeName)
	switch {
	case row.Unowned && row.Former != "":
		return phrase.VolumeFormer(row.Id, node, row.Former)
	case row.Unowned:
		return phrase.VolumeUnowned(row.Id, node)
	case row.Missing && row.Kind != api.VolumeManaged: // imports and restores only fill managed volumes
		return phrase.UnmanagedMissing(row.Id, node)
	case row.Missing:
		return Lost(v, row, phrase.VolumeMissing(row.Id, node))
	case state.IsUnfilled(row) && row.Busy(): // a restore has created it, and is still filling it
		return phrase.AwaitsVolumeOperation(row.Id)
	case state.IsUnfilled(row) && state.RestoredFrom(row) == row.Id: // that restore has ended without data
		return phrase.VolumeUnfilled(row.Id, row.Id, node)
	case state.IsUnfilled(row): // the same, from the backup of another volume
		return phrase.VolumeUnfilled(row.Id, state.RestoredFrom(row)+" --as "+row.Id, node)
	}
	return phrase.VolumeOutdated(row.Id, node)
}

// Blocked returns why a task that has its node can't start on its volumes, or nil.
func Blocked(v state.View, svc *api.Service, t *api.Task) *api.Phrase {
	if t.NodeId == "" || t.Status.GetState() >= api.TaskState_TASK_STATE_STARTING {
		return nil
	}
	for _, d := range v.TaskData(t) {
		if why := Fault(v, v.CopyOn(api.VolumeID(svc.Stack, d.Name), t.NodeId)); why != nil {
			return why
		}
	}
	return nil
}

// NodeName returns the name of a row's node, which may have been removed.
func (l *Ledger) NodeName(row *api.Volume) string {
	return cmp.Or(l.view.Node(row.NodeId).GetName(), row.NodeName)
}
