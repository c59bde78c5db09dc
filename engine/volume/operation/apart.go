package operation

import (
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
	stack, name, _ := strings.Cut(volume, "/")
	other := spec.KeptApart(v.ReleaseInForce(stack).GetSpec())[name]
	if other == "" {
		return nil
	}
	return []string{v.DestinationOf(api.VolumeID(stack, other))}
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
