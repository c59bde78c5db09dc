package volume

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// Diagnosis is the condition of a copy in words. Package advice says what to do about it.
type Diagnosis struct {
	Condition string // as in api.VolumeStatus
	Problem   string // why tasks can't use it, or that it is orphaned, naming the volume and its node; may be empty
	// ApartFrom is a row on another node that its tasks need too, if that is the problem.
	ApartFrom *api.Volume
}

// Diagnose returns the condition of a row, whether or not a slot uses it.
func Diagnose(v state.View, row *api.Volume) Diagnosis {
	node := v.Node(row.NodeId)
	switch {
	case row.InTrash():
		return diagnoseTrashed(v, row)
	case node == nil:
		return diagnoseRemovedNode(v, row)
	case node.Status != api.NodeUp:
		return diagnoseDownNode(row, node)
	case row.Missing:
		return Diagnosis{
			Condition: api.VolumeMissing,
			Problem:   fmt.Sprintf("volume %q is gone from node %q", row.Id, row.NodeName),
		}
	case row.Unowned:
		return diagnoseUnowned(row)
	case row.Outdated:
		return Diagnosis{
			Condition: api.VolumeOutdated,
			Problem: fmt.Sprintf("volume %q on node %q was replaced after the backup that the cluster was "+
				"restored from", row.Id, row.NodeName),
		}
	case !row.Exists:
		return Diagnosis{Condition: api.VolumeNew}
	}
	return diagnoseUse(v, row)
}

// diagnoseTrashed only finds a problem if an orphaned copy is back, and isn't being purged. A copy is
// orphaned if it went to the trash because its volume was recovered from a backup.
func diagnoseTrashed(v state.View, row *api.Volume) Diagnosis {
	d := Diagnosis{Condition: api.VolumeInTrash}
	// Unseen means that its node hasn't reported the copy since it was given up.
	isPresent := !row.Trash.Unseen && !row.Missing && v.Node(row.NodeId) != nil
	if state.IsOrphaned(row) && isPresent && !isBeingPurged(row) {
		d.Problem = fmt.Sprintf("node %q is back with an orphaned copy of volume %q, which may have data that its "+
			"backup lacked", row.NodeName, row.Id)
	}
	return d
}

func diagnoseRemovedNode(v state.View, row *api.Volume) Diagnosis {
	if v.NodeNamed(row.NodeName) != nil {
		return Diagnosis{
			Condition: api.VolumeStranded,
			Problem: fmt.Sprintf("volume %q was on an earlier node %q, and the new one hasn't reported that data",
				row.Id, row.NodeName),
		}
	}
	return Diagnosis{
		Condition: api.VolumeStranded,
		Problem:   fmt.Sprintf("volume %q is on node %q, which was removed", row.Id, row.NodeName),
	}
}

func diagnoseDownNode(row *api.Volume, node *api.Node) Diagnosis {
	problem := fmt.Sprintf("volume %q is on node %q, which is down", row.Id, row.NodeName)
	if node.Availability == api.NodeDrain {
		problem += " and drained"
	}
	return Diagnosis{
		Condition: api.VolumeUnreachable,
		Problem:   problem,
	}
}

func diagnoseUnowned(row *api.Volume) Diagnosis {
	problem := fmt.Sprintf("volume %q exists on node %q, but no cluster owns it", row.Id, row.NodeName)
	if row.Former != "" {
		problem = fmt.Sprintf("node %q has the Docker volume %q, which may hold the data of volume %q",
			row.NodeName, row.Former, row.Id)
	}
	return Diagnosis{
		Condition: api.VolumeUnowned,
		Problem:   problem,
	}
}

// diagnoseUse checks that a usable copy fits the way in which its services use it.
func diagnoseUse(v state.View, row *api.Volume) Diagnosis {
	if how := mismatch(v, row); how != "" {
		return Diagnosis{
			Condition: api.VolumeMismatched,
			Problem:   fmt.Sprintf("volume %q on node %q has data, but %s", row.Id, row.NodeName, how),
		}
	}
	if other := apartFrom(v, row); other != nil {
		return Diagnosis{
			Condition: api.VolumeSplit,
			Problem: fmt.Sprintf("volume %q is on node %q, but its tasks also need %q, which is on node %q",
				row.Id, row.NodeName, other.Id, other.NodeName),
			ApartFrom: other,
		}
	}
	if other := secondCopyInUse(v, row); other != nil {
		return Diagnosis{
			Condition: api.VolumeSplit,
			Problem: fmt.Sprintf("the services that share volume %q use one copy on node %q and another on %q",
				row.Id, row.NodeName, other.NodeName),
		}
	}
	return Diagnosis{Condition: api.VolumeOK}
}

// mismatch returns how a service declares a row's volume so that its tasks would get another one, or "". The agent
// doesn't start them. It goes by the service's version, so the problem shows before a rollout has reached the slot.
func mismatch(v state.View, row *api.Volume) string {
	if !row.Exists || row.Kind == api.VolumeFolder {
		return ""
	}
	for _, id := range v.VolumeUsers(row) {
		slot := v.Slot(id)
		svc := v.Service(slot.ServiceId)
		for _, d := range v.DataOf(svc.Id, svc.Version) {
			if svc.Removed || d.NameFor(state.SlotNames(v, slot)) != row.Name() {
				continue
			}
			if d.Kind != row.Kind {
				return fmt.Sprintf("service %s now declares it as %s", svc.Id, d.Kind)
			}
			if runtime := svc.Spec.GetTask().GetRuntime(); runtime != row.Runtime {
				return fmt.Sprintf("service %s now has runtime %s instead of %s", svc.Id, runtime, row.Runtime)
			}
		}
	}
	return ""
}

// secondCopyInUse returns another copy in use of a volume that should have only one, or nil. Older releases of
// orch have made such copies.
func secondCopyInUse(v state.View, row *api.Volume) *api.Volume {
	if row.PerNode || len(v.VolumeUsers(row)) == 0 {
		return nil
	}
	for _, c := range v.Copies(row.Id) {
		if c.Key() != row.Key() && !c.PerNode && len(v.VolumeUsers(c)) > 0 {
			if !groupsOf(v, row).TiesToOneNode(row.Name()) { // this is checked last, as it reads the whole stack
				return nil
			}
			return c
		}
	}
	return nil
}

// isAdoptable reports whether a copy still has data that could replace another one.
func isAdoptable(v state.View, row *api.Volume) bool {
	return !isBeingPurged(row) && checkPresent(v, row) == nil
}

// EarlierCopies returns the copies in the trash that could replace a row, the newest first. They have to share the
// row's node or one of its slots, as any other is another replica's data.
func EarlierCopies(v state.View, row *api.Volume) (earlier []*api.Volume) {
	for _, c := range slices.Backward(v.Copies(row.Id)) {
		if c.InTrash() && isAdoptable(v, c) && sharesNodeOrSlot(c, row) {
			earlier = append(earlier, c)
		}
	}
	return earlier
}

// NewestOtherCopy returns the copy that has probably replaced an outdated row, or nil.
func NewestOtherCopy(v state.View, row *api.Volume) (newest *api.Volume) {
	for _, c := range v.Copies(row.Id) {
		isFree := c.InTrash() || len(c.Slots) == 0 // otherwise it is another slot's data
		if c == row || !isFree || !isAdoptable(v, c) {
			continue
		}
		if c.Generation >= newest.GetGeneration() {
			newest = c
		}
	}
	return newest
}

// apartFrom returns a row on another node that a slot needs together with this one, or nil. It goes by the slot's
// version, which determines what the slot's next task mounts.
func apartFrom(v state.View, row *api.Volume) *api.Volume {
	if row.PerNode {
		return nil
	}
	for _, id := range v.VolumeUsers(row) {
		slot := v.Slot(id)
		for _, d := range v.DataOf(slot.ServiceId, v.ComingVersion(slot)) {
			other := api.VolumeID(row.Stack(), d.NameFor(state.SlotNames(v, slot)))
			if other == row.Id || v.CopyOn(other, row.NodeId) != nil {
				continue
			}
			for _, c := range v.Copies(other) {
				if !c.InTrash() && c.Exists && slices.Contains(c.Slots, id) {
					return c
				}
			}
		}
	}
	return nil
}
