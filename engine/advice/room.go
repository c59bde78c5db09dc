package advice

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/volume"
	"orch/engine/volume/operation"
	"orch/internal/shellwords"
)

// MoreRoom returns the move that takes a row off a disk that it fills. It returns nil for any other row, and if no node
// with room can take it, as when a constraint keeps its service where it is. row may be nil.
func (t Trial) MoreRoom(row *api.Volume) *api.Advice {
	if row == nil || row.InTrash() || !operation.FillsDisk(t.view, row) {
		return nil
	}
	target := operation.NodeWithRoom(t.view, row)
	if target == nil {
		return nil
	}
	effect := "moves it to a node with more room"
	if volume.IsPurgeable(row) { // the move leaves the old copy in the trash
		effect += fmt.Sprintf("; then `orch volume purge %s --node %s` frees this disk",
			shellwords.Quote(row.Id), row.NodeName)
	}
	steps := t.Offer(Move(t.view, row, target), effect)
	if len(steps) == 0 {
		return nil
	}
	return &api.Advice{Steps: steps}
}

// withShortfalls adds to the effect of the trial's last request which nodes lack room for it. The figures are rough,
// and only the target refuses, so the request is advised all the same.
func (t Trial) withShortfalls(effect string) string {
	if warning := t.shortfalls.Warning(); warning != "" {
		return effect + ", but " + warning
	}
	return effect
}

// ForTrash says how to make room on a node by purging its trash, if that has any data. trash has the copies of all
// nodes, with their rows.
func ForTrash(n *api.Node, trash []*api.VolumeStatus) []*api.AdviceStep {
	canFreeRoom := func(v *api.VolumeStatus) bool { return v.Row.NodeId == n.Id && volume.CanFreeRoom(v.Row) }
	if !slices.ContainsFunc(trash, canFreeRoom) {
		return nil
	}
	return manual("`orch volume ls --trash` lists this node's copies in the trash, and "+
		"`orch volume purge VOLUME --node %s` deletes one that you don't need", n.Name)
}
