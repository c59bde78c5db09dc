package volume

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// Diagnosis is the condition of a copy in words.
type Diagnosis struct {
	Condition string // as in api.VolumeStatus
	Problem   string // why tasks can't use it, or that it is orphaned, naming the volume and its node; may be empty
	Advice    string // the commands that resolve the problem
	// LastResort continues Advice with the commands that discard data, for a node that has been down for long.
	LastResort string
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
		return diagnoseDownNode(v, row, node)
	case row.Missing:
		return Diagnosis{
			Condition: api.VolumeMissing,
			Problem:   fmt.Sprintf("volume %q is gone from node %q", row.Id, row.NodeName),
			Advice:    "put it back there or mount its disk" + trashHint(v, row) + "; " + adviceIfLost(v, row),
		}
	case row.Unowned:
		return diagnoseUnowned(row)
	case row.Outdated:
		return Diagnosis{
			Condition: api.VolumeOutdated,
			Problem: fmt.Sprintf("volume %q on node %q was replaced after the backup that the cluster was "+
				"restored from", row.Id, row.NodeName),
			Advice: fmt.Sprintf("%s; `orch volume adopt %s %s` keeps the older data",
				newerHint(v, row), row.Id, flagsOf(row, v.Copies(row.Id))),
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
		exportFlags := fmt.Sprintf("--node %s --generation %d", row.NodeName, row.Generation)
		d.Advice = fmt.Sprintf("first save its files with `orch volume export %[1]s old.tar %[3]s`; "+
			"`orch volume undelete %[1]s %[2]s` returns to that copy, without what was written since; "+
			"`orch volume purge %[1]s %[2]s` deletes it", row.Id, flagsOf(row, v.Copies(row.Id)), exportFlags)
	}
	return d
}

func diagnoseRemovedNode(v state.View, row *api.Volume) Diagnosis {
	if v.NodeNamed(row.NodeName) != nil {
		return Diagnosis{
			Condition: api.VolumeStranded,
			Problem: fmt.Sprintf("volume %q was on an earlier node %q, and the new one hasn't reported that data",
				row.Id, row.NodeName),
			Advice: fmt.Sprintf("join the host that has the data, or put it on a node and run "+
				"`orch volume adopt %s --node NODE`; %s", row.Id, adviceIfLost(v, row)),
		}
	}
	return Diagnosis{
		Condition: api.VolumeStranded,
		Problem:   fmt.Sprintf("volume %q is on node %q, which was removed", row.Id, row.NodeName),
		Advice:    "orch finds the data once you join that host again; " + adviceIfLost(v, row),
	}
}

func diagnoseDownNode(v state.View, row *api.Volume, node *api.Node) Diagnosis {
	problem := fmt.Sprintf("volume %q is on node %q, which is down", row.Id, row.NodeName)
	if node.Availability == api.NodeDrain {
		problem += " and drained"
	}
	return Diagnosis{
		Condition: api.VolumeUnreachable,
		Problem:   problem,
		Advice: fmt.Sprintf("bring node %s back; if its host has left the cluster, orch finds the data once you "+
			"join it again under another name, as a worker with the same labels", row.NodeName),
		LastResort: "; " + adviceIfLost(v, row),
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
		Advice: fmt.Sprintf("`orch volume adopt %[1]s --node %[2]s` uses it; `orch volume abandon %[1]s --node %[2]s` "+
			"leaves it as it is, and lets tasks start on an empty volume", row.Id, row.NodeName),
	}
}

// diagnoseUse checks that a usable copy fits the way in which its services use it.
func diagnoseUse(v state.View, row *api.Volume) Diagnosis {
	if how := mismatch(v, row); how != "" {
		return Diagnosis{
			Condition: api.VolumeMismatched,
			Problem:   fmt.Sprintf("volume %q on node %q has data, but %s", row.Id, row.NodeName, how),
			Advice: fmt.Sprintf("declare it as before; or `orch volume abandon %s --node %s` lets its tasks start "+
				"without that data", row.Id, row.NodeName),
		}
	}
	if other := apartFrom(v, row); other != nil {
		return Diagnosis{
			Condition: api.VolumeSplit,
			Problem: fmt.Sprintf("volume %q is on node %q, but its tasks also need %q, which is on node %q",
				row.Id, row.NodeName, other.Id, other.NodeName),
			Advice: fmt.Sprintf("`orch volume move %s %s --node %s` brings them together",
				row.Id, other.NodeName, row.NodeName),
		}
	}
	if other := secondCopyInUse(v, row); other != nil {
		return Diagnosis{
			Condition: api.VolumeSplit,
			Problem: fmt.Sprintf("the services that share volume %q use one copy on node %q and another on %q",
				row.Id, row.NodeName, other.NodeName),
			Advice: splitAdvice(v, row),
		}
	}
	return Diagnosis{Condition: api.VolumeOK}
}

// adviceIfLost says how to go on without a row's data. Peers come before a backup, as their data is newer.
func adviceIfLost(v state.View, row *api.Volume) string {
	if v.CanRefill(row) {
		return fmt.Sprintf("if the data is lost, `orch volume abandon --replicas --node %s` lets the other replicas "+
			"fill an empty volume", row.NodeName)
	}
	abandon := fmt.Sprintf("`orch volume abandon %s --node %s` lets its tasks start on an empty volume",
		row.Id, row.NodeName)
	if history := v.HistoryCopy(row.Id); history != nil && v.HasBackup(row.Id) {
		return fmt.Sprintf("if the data is lost, `orch volume recover %s` brings it back with the changes in %s, "+
			"and %s", row.Id, describeHistory(v, history), abandon)
	}
	if v.HasBackup(row.Id) {
		return fmt.Sprintf("if the data is lost, `orch volume recover %s` brings it back from its backup, and %s",
			row.Id, abandon)
	}
	return "if the data is lost, " + abandon
}

// describeHistory names what is left of a history.
func describeHistory(v state.View, history *api.Volume) string {
	if v.IsWithinReach(history) {
		return fmt.Sprintf("its history on node %q", history.NodeName)
	}
	return "the last backup of its history"
}

// splitAdvice returns what to do about a row whose services use several copies. It only names an adoption that works.
func splitAdvice(v state.View, row *api.Volume) string {
	const keep = `to keep separate copies, set copies = "per_node" in its playbook (Compose: x-orch-copies)`
	// With --only, this copy replaces the other replicas' copies too.
	request := &api.VolumeRequest{Volume: row.Id, Node: row.NodeId, Generation: &row.Generation, Only: true}
	if _, err := Adopt(v, request, "", time.Time{}); err != nil { // a dry run: the change is dropped
		return keep
	}
	return keep + "; otherwise, " + place.MergeAdvice(row)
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

// trashHint names the newest copy in the trash that could replace a row, or returns "". That copy has to share the
// row's node or one of its slots, as any other is another replica's data.
func trashHint(v state.View, row *api.Volume) string {
	copies := v.Copies(row.Id)
	for _, c := range slices.Backward(copies) {
		if c.InTrash() && isAdoptable(v, c) && sharesNodeOrSlot(c, row) {
			return fmt.Sprintf(", or take the copy in the trash with `orch volume adopt %s %s`",
				c.Id, flagsOf(c, copies))
		}
	}
	return ""
}

// newerHint says how to get to the copy that has replaced an outdated row.
func newerHint(v state.View, row *api.Volume) string {
	if row.Kind != api.VolumeManaged {
		return fmt.Sprintf("`orch volume adopt %s --node NODE` uses the copy on the node that it was moved to", row.Id)
	}
	copies := v.Copies(row.Id)
	var newest *api.Volume
	for _, c := range copies {
		isFree := c.InTrash() || len(c.Slots) == 0 // otherwise it is another slot's data
		if c == row || !isFree || !isAdoptable(v, c) {
			continue
		}
		if c.Generation >= newest.GetGeneration() {
			newest = c
		}
	}
	if newest == nil {
		return "join the host that has the newer data, and adopt its copy"
	}
	return fmt.Sprintf("`orch volume adopt %s %s` uses the newest other copy", row.Id, flagsOf(newest, copies))
}

// apartFrom returns a row on another node that a slot needs together with this one, or nil. It goes by the slot's
// version, which determines what the slot's next task mounts.
func apartFrom(v state.View, row *api.Volume) *api.Volume {
	if row.PerNode {
		return nil
	}
	for _, id := range v.VolumeUsers(row) {
		slot := v.Slot(id)
		for _, d := range v.DataOf(slot.ServiceId, slot.Version) {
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
