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
	if after == nil {
		return purgeEvent(before)
	}
	if e := copyEvent(before, after); e != nil {
		all = append(all, e)
	}
	// The rows of an operation change together, so only the first one gets its events. A routine operation, which stops
	// tasks for a backup, has none: they come from the backup's run.
	if op := after.Operation; len(op.GetRows()) > 0 && op.Rows[0] == after.Key() && !volumeop.Of(op).Routine {
		if e := operationEvent(before, after); e != nil {
			all = append(all, e)
		}
	}
	return all
}

// purgeEvent returns the event of a row that was deleted, if it was in the trash.
func purgeEvent(gone *api.Volume) []*api.Event {
	if !gone.InTrash() {
		return nil
	}
	message := "the copy in the trash on " + gone.NodeName + " is gone"
	if gone.Kind == api.VolumeFolder || gone.Kind == api.VolumeExternal { // orch doesn't delete their data
		message = "it is no longer tracked on " + gone.NodeName
	}
	return []*api.Event{volumeEvent(gone, "purged", message)}
}

// copyEvent describes what has become of a copy, apart from operations. It returns nil if there is no news.
func copyEvent(before, after *api.Volume) *api.Event {
	switch {
	case after.InTrash():
		return trashedCopyEvent(before, after)
	case state.VolumeSnapshotOf(before) != nil: // a snapshot has left the trash, and is the current copy
		return volumeEvent(after, "snapshot_restored", fmt.Sprintf("its data on %s is as before release %d",
			after.NodeName, before.Trash.Snapshot.Release))
	case before.InTrash():
		return volumeEvent(after, "undeleted", "the copy on "+after.NodeName+" is back from the trash")
	}
	return liveCopyEvent(before, after)
}

// trashedCopyEvent is copyEvent for a row that is in the trash now, where volume snapshots are kept as well.
func trashedCopyEvent(before, after *api.Volume) *api.Event {
	node := after.NodeName
	if snapshot := state.VolumeSnapshotOf(after); snapshot != nil {
		if state.IsIncomplete(before) && snapshot.TakenAt != nil { // its row comes first, and is filled later
			return volumeEvent(after, "snapshot_taken", fmt.Sprintf("on %s, before release %d", node, snapshot.Release))
		}
		return nil
	}
	if state.IsAbandoned(after) && !state.IsAbandoned(before) {
		return volumeEvent(after, "abandoned", "its data on "+node+" was given up"+by(after.Trash.By))
	}
	if before.InTrash() || after.Trash.Purge { // it isn't new there, or won't stay
		return nil
	}
	until := "it is purged"
	if after.Trash.Until != nil {
		until = after.Trash.Until.AsTime().Format(time.RFC3339)
	}
	why := phrase.Reason(after.Trash)
	return volumeEvent(after, "trashed", fmt.Sprintf("the copy on %s is in the trash until %s: %s", node, until, why))
}

// liveCopyEvent is copyEvent for a row that neither is nor was in the trash.
func liveCopyEvent(before, after *api.Volume) *api.Event {
	node := after.NodeName
	if after.Missing && !before.GetMissing() {
		// A row doesn't say whether it has a backup, and to advise only an empty volume would give that data up.
		return volumeEvent(after, "missing", "its data is gone from "+node+": put it back, or run `orch doctor`, "+
			"which says how to recover or abandon it")
	}
	if after.Unowned && !before.GetUnowned() {
		return volumeEvent(after, "unowned", fmt.Sprintf("%s has a volume of this name that no cluster owns: "+
			"`orch volume adopt %s --node %[1]s` uses its data", node, after.Id))
	}
	if before == nil {
		return nil
	}
	// ChosenAt changes when an operator adopts a copy. The node's id changes when a host joins again with its data. An
	// operation changes both as well, but it has its own events. If no task has to start, its commit is also its end.
	isByOperation := before.Busy() || after.Busy()
	isChosen := !isByOperation && !proto.Equal(before.ChosenAt, after.ChosenAt)
	hasOtherNode := !isByOperation && before.NodeId != after.NodeId
	isClaimed := before.Unowned && !after.Unowned && after.Adopted
	isBack := before.Missing && !after.Missing
	switch {
	case isClaimed, isChosen:
		return volumeEvent(after, "adopted", "its tasks use the copy on "+node)
	case isBack, hasOtherNode:
		return volumeEvent(after, "found", "its data is on "+node)
	}
	return nil
}

// operationEvent describes how the operation on a row has advanced. before may be nil.
func operationEvent(before, after *api.Volume) *api.Event {
	old, op := before.GetOperation(), after.Operation
	isNew := old == nil || old.Id != op.Id
	if op.Outcome != "" {
		if isNew || old.Outcome != "" {
			return nil // it hasn't ended with this change
		}
		return volumeEvent(after, op.Kind+"_"+op.Outcome, endMessage(after))
	}
	switch {
	case isNew:
		return volumeEvent(after, op.Kind+"_started", startMessage(after)+withOtherVolumes(after)+by(op.By))
	case op.Committed() && !old.Committed():
		return volumeEvent(after, op.Kind+"_committed", "tasks now use the new copy on "+after.NodeName)
	// Only the code counts, or each new estimate would be an event.
	case op.Wait != nil && phrase.ReasonOf(op.Wait).GetCode() != phrase.ReasonOf(old.Wait).GetCode():
		return volumeEvent(after, op.Kind+"_waiting", phrase.Reason(op.Wait))
	}
	return nil
}

func startMessage(row *api.Volume) string {
	switch kind := volumeop.Of(row.Operation); {
	case kind.Restores:
		return "to the backup of " + row.Operation.TakenAt.AsTime().Format(time.RFC3339)
	case kind.Transfers:
		return "from " + row.NodeName
	}
	return "on " + row.NodeName
}

func endMessage(row *api.Volume) string {
	if reason := phrase.Reason(row.Operation); reason != "" {
		return reason
	}
	message := "the data is on " + row.NodeName
	if stopped := row.Operation.Stopped.AsDuration(); stopped > 0 {
		message += fmt.Sprintf("; its tasks were stopped for %s", stopped.Round(10*time.Millisecond))
	}
	return message
}

// withOtherVolumes returns the other volumes of a row's operation as the end of a message, or "".
func withOtherVolumes(v *api.Volume) string {
	var others []string
	for _, key := range v.Operation.Rows {
		// A row's key is the id of its volume, a separator and a number. VolumeKeys("") is just the separator.
		id, _, _ := strings.Cut(key, api.VolumeKeys(""))
		if id != v.Id && !slices.Contains(others, id) {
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
