package volume

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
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
	say := func(condition, problem, advice string, args ...any) Diagnosis {
		args = append([]any{row.Id, row.NodeName}, args...)
		return Diagnosis{condition, fmt.Sprintf(problem, args...), fmt.Sprintf(advice, args...), ""}
	}
	abandon := "`orch volume abandon %[1]s --node %[2]s` lets its tasks start on an empty volume"
	switch {
	case row.InTrash() || !isInDoubt(v, row):
	case v.CanRefill(row):
		abandon = "`orch volume abandon --replicas --node %[2]s` lets the other replicas fill an empty volume"
	case v.HasBackup(row.Id):
		abandon = "`orch volume recover %[1]s` brings it back from its backup, and " + abandon
	}
	abandon = "if the data is lost, " + abandon
	switch n := v.Node(row.NodeId); {
	case state.IsOrphaned(row) && !row.Trash.Unseen && !row.Trash.Purge && !row.Missing && n != nil:
		return say(api.VolumeInTrash,
			"node %[2]q is back with an orphaned copy of volume %[1]q, which may have data that its backup lacked",
			"`orch volume undelete %[1]s %[3]s` returns to that copy; `orch volume purge %[1]s %[3]s` deletes it",
			flagsOf(row, v.Copies(row.Id)))
	case row.InTrash():
		return Diagnosis{Condition: api.VolumeInTrash}
	case n == nil && v.NodeNamed(row.NodeName) != nil:
		return say(api.VolumeStranded,
			"volume %[1]q was on an earlier node %[2]q, and the new one hasn't reported that data",
			"join the host that has the data, or put it on a node and run "+
				"`orch volume adopt %[1]s --node NODE`; "+abandon)
	case n == nil:
		return say(api.VolumeStranded, "volume %[1]q is on node %[2]q, which was removed",
			"orch finds the data once you join that host again; "+abandon)
	case n.Status != api.NodeUp:
		d := say(api.VolumeUnreachable, "volume %[1]q is on node %[2]q, which is down",
			"bring node %[2]s back; if its host has left the cluster, orch finds the data once you join it again "+
				"under another name, as a worker with the same labels")
		if d.LastResort = fmt.Sprintf("; "+abandon, row.Id, row.NodeName); n.Availability == api.NodeDrain {
			d.Problem += " and drained"
		}
		return d
	case row.Missing:
		return say(api.VolumeMissing, "volume %[1]q is gone from node %[2]q",
			"put it back there or mount its disk%[3]s; "+abandon, trashHint(v, row))
	case row.Unowned && row.Former != "":
		return say(api.VolumeUnowned, "node %[2]q has the Docker volume %[3]q, which may hold the data of volume %[1]q",
			"`orch volume adopt %[1]s --node %[2]s` uses it; `orch volume abandon %[1]s --node %[2]s` leaves it "+
				"as it is, and lets tasks start on an empty volume", row.Former)
	case row.Unowned:
		return say(api.VolumeUnowned, "volume %[1]q exists on node %[2]q, but no cluster owns it",
			"`orch volume adopt %[1]s --node %[2]s` uses it; `orch volume abandon %[1]s --node %[2]s` leaves it "+
				"as it is, and lets tasks start on an empty volume")
	case row.Outdated:
		return say(api.VolumeOutdated, "volume %[1]q on node %[2]q was replaced after the backup that the cluster was "+
			"restored from", "%[3]s; `orch volume adopt %[1]s %[4]s` keeps the older data",
			newerHint(v, row), flagsOf(row, v.Copies(row.Id)))
	case !row.Exists:
		return Diagnosis{Condition: api.VolumeNew}
	}
	if how := mismatch(v, row); how != "" {
		return say(api.VolumeMismatched, "volume %[1]q on node %[2]q has data, but %[3]s",
			"declare it as before; or `orch volume abandon %[1]s --node %[2]s` lets its tasks start without that data",
			how)
	}
	if other := apartFrom(v, row); other != nil {
		return say(api.VolumeSplit,
			"volume %[1]q is on node %[2]q, but its tasks also need %[3]q, which is on node %[4]q",
			"`orch volume move %[1]s %[4]s --node %[2]s` brings them together", other.Id, other.NodeName)
	}
	if other := twinOf(v, row); other != nil {
		return say(api.VolumeSplit,
			"the services that share volume %[1]q use one copy on node %[2]q and another on %[3]q",
			"%[4]s", other.NodeName, splitAdvice(v, row))
	}
	return Diagnosis{Condition: api.VolumeOK}
}

// mismatch returns how a service declares a row's volume so that its tasks would get another one, or "". The agent
// doesn't start them.
func mismatch(v state.View, row *api.Volume) string {
	if !row.Exists || row.Kind == api.VolumeFolder {
		return ""
	}
	for _, id := range v.VolumeUsers(row) {
		slot := v.Slot(id)
		svc := v.Service(slot.ServiceId)
		for _, d := range v.DataOf(svc.Id, svc.Version) {
			switch runtime := svc.Spec.GetTask().GetRuntime(); {
			case svc.Removed || d.NameFor(state.SlotNames(v, slot)) != row.Name():
			case d.Kind != row.Kind:
				return fmt.Sprintf("service %s now declares it as %s", svc.Id, d.Kind)
			case runtime != row.Runtime:
				return fmt.Sprintf("service %s now has runtime %s instead of %s", svc.Id, runtime, row.Runtime)
			}
		}
	}
	return ""
}

// twinOf returns another copy in use of a volume that should have only one, as older releases have made them; or nil.
func twinOf(v state.View, row *api.Volume) *api.Volume {
	if row.PerNode || len(v.VolumeUsers(row)) == 0 {
		return nil
	}
	for _, c := range v.Copies(row.Id) {
		if c.Key() != row.Key() && !c.PerNode && len(v.VolumeUsers(c)) > 0 {
			if !isShared(v, row) { // last, as it reads the whole stack
				return nil
			}
			return c
		}
	}
	return nil
}

// trashHint names the newest copy in the trash that could replace a row, or returns "".
func trashHint(v state.View, row *api.Volume) string {
	copies := v.Copies(row.Id)
	for _, c := range slices.Backward(copies) {
		if c.InTrash() && isKept(c) && checkPresent(v, c) == nil && (c.NodeId == row.NodeId || sharesSlot(c, row)) {
			return fmt.Sprintf(", or take the copy in the trash with `orch volume adopt %s %s`", c.Id, flagsOf(c,
				copies))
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
		isFree := c.InTrash() || len(c.Slots) == 0
		if c != row && isFree && isKept(c) && checkPresent(v, c) == nil && c.Generation >= newest.GetGeneration() {
			newest = c
		}
	}
	if newest == nil {
		return "join the host that has the newer data, and adopt its copy"
	}
	return fmt.Sprintf("`orch volume adopt %s %s` uses the newest other copy", row.Id, flagsOf(newest, copies))
}

// apartFrom returns a row on another node that a slot needs together with this one, or nil.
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
