package operation

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// nodesToAvoid returns the ids of the nodes on which a volume of a group would meet its history, or the reverse.
func (g group) nodesToAvoid(v state.View) (nodes []string) {
	for _, row := range g.rows {
		nodes = append(nodes, nodesToAvoid(v, row.Id)...)
	}
	return nodes
}

// nodesToAvoid is like the method, for one volume that needn't have a row.
func nodesToAvoid(v state.View, volume string) []string {
	other := keptApartFrom(v, volume)
	if other == "" {
		return nil
	}
	return []string{v.DestinationOf(other)}
}

// keptApartFrom returns the id of a volume's history, or of the volume that a history records, or "".
func keptApartFrom(v state.View, volume string) string {
	stack, name, _ := strings.Cut(volume, "/")
	other := spec.KeptApart(v.ReleaseInForce(stack).GetSpec())[name]
	if other == "" {
		return ""
	}
	return api.VolumeID(stack, other)
}

// SharedNodeWarnings returns a warning for each volume that an operation brings to the node of its history, or the
// reverse. That happens if an operator names the node, or if no other one can take the volume.
func (s *Started) SharedNodeWarnings(v state.View) (all []string) {
	for _, row := range s.Rows {
		target := row.Operation.Target
		other := keptApartFrom(v, row.Id)
		if other == "" || v.DestinationOf(other) != target {
			continue
		}
		if v.Volume(row.Key()).GetNodeId() == target {
			continue // it is restored where it is, so they share that node already
		}
		recorded, history := row.Id, other
		if v.HistoryOf(row.Id) == nil {
			recorded, history = other, row.Id
		}
		all = append(all, fmt.Sprintf("volume %s and its history %s will both be on node %s, so losing that node "+
			"would lose the changes since their last backup; `orch doctor` says how to separate them once another "+
			"node can take the history", recorded, history, v.Node(target).GetName()))
	}
	return all
}

// SuggestMove tries out the move of a row to another node, or to any for "". It returns the target and all rows that
// would move. It returns nil if the move is impossible, lacks room, or would leave a volume and its history on one
// node. Unlike Move, it ignores obstacles that pass by themselves, such as a backup in progress.
func SuggestMove(v state.View, row *api.Volume, node string) (*api.Node, []*api.Volume) {
	g := groupTiedTo(v, row)
	if checkSource(v, g, row) != nil || g.hasVolumeWithItsHistory(v) {
		return nil, nil
	}
	target, err := chooseTarget(v, g, node)
	if err != nil || slices.Contains(g.nodesToAvoid(v), target.Id) || !g.hasRoomOn(v, target) {
		return nil, nil
	}
	return target, g.rows
}

func (g group) hasVolumeWithItsHistory(v state.View) bool {
	return slices.ContainsFunc(g.rows, func(row *api.Volume) bool {
		return slices.Contains(g.rows, v.HistoryCopy(row.Id))
	})
}
