package event

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
)

// volumeEvent returns an event about a row.
func volumeEvent(v *api.Volume, kind, message string) *api.Event {
	return &api.Event{
		Scope: api.ScopeVolume, Type: "volume." + kind, Stack: v.Stack(), Volume: v.Id, Node: v.NodeName,
		Message: message,
	}
}

// volumeEvents returns the events of a change of a volume's row. One of the two may be nil.
func volumeEvents(before, after *api.Volume) (all []*api.Event) {
	switch {
	case after == nil && before.InTrash() && (before.Kind == api.VolumeFolder || before.Kind == api.VolumeExternal):
		return append(all, volumeEvent(before, "purged", "it is no longer tracked on "+before.NodeName))
	case after == nil && before.InTrash():
		return append(all, volumeEvent(before, "purged", "the copy in the trash on "+before.NodeName+" is gone"))
	case after == nil:
		return nil
	}
	if kind, message := rowChange(before, after); kind != "" {
		all = append(all, volumeEvent(after, kind, message))
	}
	// The rows of an operation change together, so the first one speaks for all. For a backup, its run does.
	if op := after.Operation; len(op.GetRows()) > 0 && op.Rows[0] == after.Key() && !volumeop.Of(op).Routine {
		if kind, message := operationChange(before, after); kind != "" {
			all = append(all, volumeEvent(after, op.Kind+"_"+kind, message))
		}
	}
	return all
}

// rowChange describes what has become of a copy, apart from operations. before may be nil.
func rowChange(before, after *api.Volume) (kind, message string) {
	id, node := after.Id, after.NodeName
	switch {
	case state.IsIncomplete(before) && state.VolumeSnapshotOf(after).GetTakenAt() != nil:
		return "snapshot_taken", fmt.Sprintf("on %s, before release %d", node, after.Trash.Snapshot.Release)
	case state.VolumeSnapshotOf(after) != nil:
	case state.VolumeSnapshotOf(before) != nil && !after.InTrash():
		return "snapshot_restored", fmt.Sprintf("its data on %s is as before release %d", node,
			before.Trash.Snapshot.Release)
	case state.IsAbandoned(after) && !state.IsAbandoned(before):
		return "abandoned", "its data on " + node + " was given up" + by(after.Trash.By)
	case after.InTrash() && !before.InTrash() && !after.Trash.Purge:
		until := "it is purged"
		if after.Trash.Until != nil {
			until = after.Trash.Until.AsTime().Format(time.RFC3339)
		}
		return "trashed", fmt.Sprintf("the copy on %s is in the trash until %s: %s",
			node, until, phrase.Reason(after.Trash))
	case after.InTrash():
	case before.InTrash():
		return "undeleted", "the copy on " + node + " is back from the trash"
	case after.Missing && !before.GetMissing():
		return "missing", fmt.Sprintf("its data is gone from %s: put it back, or run "+
			"`orch volume abandon %s --node %[1]s` to start on an empty volume", node, id)
	case after.Unowned && !before.GetUnowned():
		return "unowned", fmt.Sprintf("%s has a volume of this name that no cluster owns: "+
			"`orch volume adopt %s --node %[1]s` uses its data", node, id)
	case before == nil:
	case before.Unowned && !after.Unowned && after.Adopted,
		!after.Busy() && !proto.Equal(before.ChosenAt, after.ChosenAt):
		return "adopted", "its tasks use the copy on " + node
	case before.Missing && !after.Missing, before.NodeId != after.NodeId && !after.Busy():
		return "found", "its data is on " + node
	}
	return "", ""
}

// operationChange describes how the operation on a row has advanced. before may be nil.
func operationChange(before, after *api.Volume) (kind, message string) {
	was, is := before.GetOperation(), after.Operation
	if was.GetId() != is.Id {
		was = nil
	}
	switch {
	case is.Outcome != "" && was.GetOutcome() == "" && was != nil:
		message = "the data is on " + after.NodeName
		if reason := phrase.Reason(is); reason != "" {
			message = reason
		} else if d := is.Stopped.AsDuration(); d > 0 {
			message += fmt.Sprintf("; its tasks were stopped for %s", d.Round(10*time.Millisecond))
		}
		return is.Outcome, message
	case is.Outcome != "":
	case was == nil && volumeop.Of(is).Restores:
		return "started", "to the backup of " + is.TakenAt.AsTime().Format(time.RFC3339) + with(after) + by(is.By)
	case was == nil && volumeop.Of(is).Transfers:
		return "started", "from " + after.NodeName + with(after) + by(is.By)
	case was == nil:
		return "started", "on " + after.NodeName + with(after) + by(is.By)
	case is.Committed() && !was.Committed():
		return "committed", "tasks now use the new copy on " + after.NodeName
	case is.Wait != nil && phrase.ReasonOf(is.Wait).GetCode() != phrase.ReasonOf(was.Wait).GetCode():
		return "waiting", phrase.Reason(is.Wait) // not for each new estimate
	}
	return "", ""
}

// with returns the other volumes of a row's operation as the end of a message, or "".
func with(v *api.Volume) string {
	var others []string
	for _, key := range v.Operation.Rows {
		if id, _, _ := strings.Cut(key, api.VolumeKeys("")); id != v.Id && !slices.Contains(others, id) {
			others = append(others, id)
		}
	}
	if others == nil {
		return ""
	}
	return ", with " + strings.Join(others, ", ")
}

// by returns who did something as the end of a message, or "" for the engine.
func by(operator string) string {
	if operator == "" {
		return ""
	}
	return ", by " + operator
}

// unusableVolumes reports data that tasks can't use, and that no change of its row has announced.
func unusableVolumes(v state.View) (all []*api.Event) {
	for _, row := range v.Volumes() {
		switch d := volume.Diagnose(v, row); d.Condition {
		case api.VolumeStranded, api.VolumeSplit, api.VolumeOutdated, api.VolumeMismatched:
			all = append(all, volumeEvent(row, d.Condition, d.Problem+"; "+d.Advice))
		default: // the row or its node has had an event
		}
	}
	return all
}
