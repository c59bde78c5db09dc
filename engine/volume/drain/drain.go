// Package drain tells what keeps a node from being drained. Its functions only depend on their arguments.
package drain

import (
	"slices"
	"time"

	"orch/engine/api"
)

// IsTiedTo reports whether a row has data on a node that only a move takes elsewhere. row may be nil.
func IsTiedTo(row *api.Volume, n *api.Node) bool {
	if row == nil || row.NodeId != n.Id || row.InTrash() {
		return false
	}
	if row.PerNode {
		return false // the copies of global services never move
	}
	return row.Exists && !row.Missing && !row.Unowned
}

// IsLeaving reports whether an operation is taking a volume to another node.
func IsLeaving(v *api.VolumeStatus) bool {
	return v.Row.Busy() && v.Row.Operation.Source != v.Row.Operation.Target
}

// IsHeldUpBy reports whether a drain is held up by a volume, which keeps a sleeping service or one of the tasks on its
// node.
func IsHeldUpBy(v *api.VolumeStatus, tasks []*api.Task) bool {
	if IsLeaving(v) {
		return false
	}
	if v.Asleep {
		return true
	}
	return slices.ContainsFunc(tasks, func(t *api.Task) bool {
		usesVolume := t.NodeId == v.Row.NodeId && slices.Contains(v.Slots, t.SlotId)
		isJob := t.Run != 0 // it ends by itself
		return usesVolume && !isJob && t.Desired != api.TaskDesired_TASK_DESIRED_STOP
	})
}

// IsPlannedStop reports whether an operator had prepared a node for one of its outages, and still keeps it drained.
func IsPlannedStop(n *api.Node, outage *api.Outage) bool {
	if outage == nil { // outages aren't recorded until all engines are upgraded
		return n.DrainStops // it is drained with --stop
	}
	return outage.Planned && n.Availability == api.NodeDrain
}

// lostAfter is how long a node must have been down before orch suggests giving up its data. A reboot takes minutes.
const lostAfter = 5 * time.Minute

// MayBeLost reports whether a node, which may be nil, has been down for longer than a reboot takes.
func MayBeLost(n *api.Node, now time.Time) bool {
	return n.GetStatus() == api.NodeDown && now.Sub(n.StatusSince.AsTime()) >= lostAfter
}

// StopNote says that a node is drained with --stop, or returns "".
func StopNote(n *api.Node) string {
	if !n.DrainStops {
		return ""
	}
	return "tasks that can't leave it stop until `orch node activate " + n.Name + "`"
}

// Sleepers returns the ids of the sleeping services that no other node can take from a node, given by name.
func Sleepers(stacks []*api.StackStatus, node string) (ids []string) {
	for _, s := range stacks {
		for _, svc := range s.Services {
			// Only sleeping services and scheduled jobs have a NextStart.
			if svc.Autoscale != nil && svc.NextStart.GetNode() == node {
				ids = append(ids, s.Stack+"/"+svc.Name)
			}
		}
	}
	return ids
}
