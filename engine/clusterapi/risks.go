package clusterapi

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/spec"
	"orch/internal/bytesize"
	"orch/internal/prose"
)

// settleRisks accepts some of a draft's risks, and returns the others.
func (s *Server) settleRisks(
	ctx context.Context, d *draft.Draft, detached []*api.DetachedData, accepted []string,
) []*api.Risk {
	d.Accept(s.Store.View(), accepted)
	return append(d.Risks(s.Store.View(), detached, accepted), s.snapshotRisks(ctx, d)...)
}

// snapshotRisks returns a risk for each node that is known to lack the room for a draft's default snapshots. If a size
// is unknown, the node itself refuses before the rollout has changed anything.
func (s *Server) snapshotRisks(ctx context.Context, d *draft.Draft) (risks []*api.Risk) {
	v := s.Store.View()
	rows := d.CopiesToSnapshot(v)
	if len(rows) == 0 {
		return nil
	}
	held := s.inspectVolumes(ctx, v, rows, withSizes)
	byNode := map[string][]*api.Volume{}
	for _, row := range rows {
		byNode[row.NodeId] = append(byNode[row.NodeId], row)
	}
	for _, id := range slices.Sorted(maps.Keys(byNode)) {
		var names []string
		var needed uint64
		for _, row := range byNode[id] {
			names = append(names, row.Id)
			needed += held.copyOf(row).GetSize()
		}
		first := byNode[id][0]
		facts := spec.Runtime(v.Node(id), first.Runtime)
		if facts == nil || facts.RoomForVolumes == nil || needed <= *facts.RoomForVolumes {
			continue
		}
		risks = append(risks, &api.Risk{Name: api.RiskNoSnapshot, Text: fmt.Sprintf("A new image may convert the data "+
			"in %s, but node %s lacks the %s for a snapshot. Make room there; `orch volume ls --trash` lists what "+
			"can be purged.", prose.List(names), first.NodeName, bytesize.Format(needed))})
	}
	return risks
}
