package clusterapi

import (
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
)

// volumeNotes has what operators should know about the volumes of tasks that are ready, by the ids of slot and
// node. Other tasks have it in their waits.
type volumeNotes map[[2]string]string

// notesOf returns the notes that some rows cause.
func notesOf(v state.View, rows []*api.Volume) volumeNotes {
	notes := volumeNotes{}
	for _, row := range rows {
		note := ""
		if d := volume.Diagnose(v, row); d.Problem != "" && !row.InTrash() {
			note = d.Problem + ": " + d.Advice
		} else if op := row.Operation; row.Busy() && !op.Committed() {
			note = fmt.Sprintf("the %s of volume %q is in progress", volumeop.Of(op).Noun, row.Id)
			if op.Wait != nil {
				note = fmt.Sprintf("the %s of volume %q is waiting: %s",
					volumeop.Of(op).Noun, row.Id, phrase.Reason(op.Wait))
			}
		}
		for _, slot := range row.Slots {
			if note != "" {
				notes[[2]string{slot, row.NodeId}] = note
			}
		}
	}
	return notes
}

// of returns the note about a task, which may be nil, or "".
func (notes volumeNotes) of(t *api.Task) string {
	switch {
	case !state.Ready(t):
		return ""
	case phrase.ReasonOf(t.Wait).GetCode() == heldByVolume, phrase.IsAboutStop(phrase.ReasonOf(t.Wait)):
		return phrase.Reason(t.Wait)
	}
	return notes[[2]string{t.SlotId, t.NodeId}]
}

// heldByVolume is the code of the wait of a task that its volume keeps on a drained node.
var heldByVolume = phrase.HeldByVolume("", "").Code

// worded returns a task in words, with its note, or else another one.
func (notes volumeNotes) worded(t *api.Task, other string) *api.Task {
	note, t := cmp.Or(notes.of(t), other), phrase.Worded(t)
	if note != "" {
		t = proto.CloneOf(t)
		t.Note = strings.TrimSuffix(note+"; "+t.Note, "; ")
	}
	return t
}

// awaitedAdoptions returns the unowned volumes of a stack that tasks wait for.
func awaitedAdoptions(v state.View, stack string) (all []*api.Volume) {
	for _, row := range v.VolumesOf(stack) {
		why := phrase.VolumeUnowned(row.Id, row.NodeName)
		if row.Former != "" {
			why = phrase.VolumeFormer(row.Id, row.NodeName, row.Former)
		}
		if row.Unowned && !row.InTrash() && isAwaited(v, stack, why) {
			all = append(all, row)
		}
	}
	return all
}

// isAwaited reports whether a task of a stack waits for a reason.
func isAwaited(v state.View, stack string, reason *api.Phrase) bool {
	for _, svc := range v.ServicesOf(stack) {
		for _, t := range v.TasksOf(svc.Id) {
			if state.Wanted(t) && phrase.Same(phrase.ReasonOf(t.Wait), reason) {
				return true
			}
		}
	}
	return false
}
