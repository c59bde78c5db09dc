package clusterapi

import (
	"fmt"
	"time"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
)

// volumeNotes has what operators should know about the volumes of tasks that are ready. Other tasks have it in their
// waits.
type volumeNotes struct {
	view   state.View
	bySlot map[slotOnNode]string
	drains map[string]error // by node id: why its volumes can't move, or nil; filled on demand
}

type slotOnNode struct{ slot, node string } // ids

// volumeNotesOf returns the notes that some rows cause.
func volumeNotesOf(v state.View, rows []*api.Volume) volumeNotes {
	notes := volumeNotes{view: v, bySlot: map[slotOnNode]string{}, drains: map[string]error{}}
	for _, row := range rows {
		if note := volumeNote(v, row); note != "" {
			for _, slot := range row.Slots {
				notes.bySlot[slotOnNode{slot, row.NodeId}] = note
			}
		}
	}
	return notes
}

// volumeNote describes the problem of a row, or else its operation if that isn't committed yet. It may return "". A
// committed operation can no longer be cancelled.
func volumeNote(v state.View, row *api.Volume) string {
	if d := volume.Diagnose(v, row); d.Problem != "" && !row.InTrash() {
		return d.Problem + ": " + advice.Text(advice.On(v, time.Now()).ForVolume(row)...)
	}
	op := row.Operation
	if !row.Busy() || op.Committed() {
		return ""
	}
	if op.Wait != nil {
		return fmt.Sprintf("the %s of volume %q is waiting: %s", volumeop.Of(op).Noun, row.Id, phrase.Reason(op.Wait))
	}
	return fmt.Sprintf("the %s of volume %q is in progress", volumeop.Of(op).Noun, row.Id)
}

// of returns the note about a task, which may be nil, or "".
func (notes volumeNotes) of(t *api.Task) string {
	if !state.Ready(t) {
		return ""
	}
	// These waits say why a task keeps running on a node that is being drained.
	why := phrase.ReasonOf(t.Wait)
	if n := notes.view.Node(t.NodeId); n != nil && why.GetCode() == heldByVolume {
		return notes.explainHeldTask(t, n)
	}
	if phrase.IsAboutStop(why) {
		return phrase.Reason(t.Wait)
	}
	return notes.bySlot[slotOnNode{t.SlotId, t.NodeId}]
}

// explainHeldTask returns the wait of a task that its volume keeps on a drained node. The stored wait advises moving
// the node's volumes, so it is replaced if that would be refused.
func (notes volumeNotes) explainHeldTask(t *api.Task, n *api.Node) string {
	refusal, isKnown := notes.drains[n.Id]
	if !isKnown {
		_, refusal = advice.On(notes.view, time.Now()).After(advice.DrainVolumes(n))
		notes.drains[n.Id] = refusal
	}
	if refusal == nil {
		return phrase.Reason(t.Wait)
	}
	return fmt.Sprintf("node %q is drained, but a volume keeps the task there; %v", n.Name, refusal)
}

// heldByVolume is the code of the wait of a task that its volume keeps on a drained node.
var heldByVolume = phrase.HeldByVolume("", "").Code

// awaitedAdoptions returns the unowned volumes of a stack that tasks wait for. An unowned volume exists on a node, but
// no cluster has created it, so tasks don't use it until an operator adopts it. Such tasks are recognized by the
// reason of their wait.
func awaitedAdoptions(v state.View, stack string) (all []*api.Volume) {
	for _, row := range v.VolumesOf(stack) {
		why := phrase.VolumeUnowned(row.Id, row.NodeName)
		if row.Former != "" { // its data is in a Docker volume that it would take over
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
