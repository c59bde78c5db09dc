package clusterapi

import (
	"context"
	"time"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/state"
	"orch/engine/volume"
)

// How long nodes may take to say which of their volumes are empty, and to measure them too.
const (
	inspectTimeout = time.Second
	measureTimeout = 5 * time.Second
)

// detached returns the data that a draft takes away from its mounts. If there may be any, it asks the nodes, because
// the rows don't have sizes and are some seconds behind the disks.
func (s *Server) detached(ctx context.Context, d *draft.Draft, sizes bool) []*api.DetachedData {
	v := s.Store.View()
	var nodes []*api.Node
	var candidates []*api.Volume
	index := map[string]int{} // in nodes, by id
	isCandidate := map[volume.Identity]bool{}
	suspected := d.Detached(v, func(row *api.Volume) *api.HostVolume {
		if _, listed := index[row.NodeId]; !listed && v.Node(row.NodeId) != nil && state.KnowsRows(v.Node(row.NodeId)) {
			index[row.NodeId], nodes = len(nodes), append(nodes, v.Node(row.NodeId))
		}
		if id := volume.IdentityOf(row); !row.Exists && row.Kind != api.VolumeManaged && !isCandidate[id] {
			isCandidate[id], candidates = true, append(candidates, row)
		}
		return nil
	})
	if len(suspected) == 0 || !v.Cluster().GetVolumesRecorded() {
		return suspected
	}
	timeout := inspectTimeout
	if sizes {
		timeout = measureTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answers, silent := askAll(ctx, s.Nodes, nodes, func() *api.Ask {
		return &api.Ask{What: &api.Ask_Volumes{Volumes: &api.VolumeQuery{Sizes: sizes, Candidates: candidates}}}
	})
	return d.Detached(v, func(row *api.Volume) *api.HostVolume {
		i, asked := index[row.NodeId]
		if !asked || silent[i] != nil {
			return nil
		}
		for _, h := range answers[i].GetVolumes() {
			if volume.IdentityOfHeld(h) == volume.IdentityOf(row) {
				return h
			}
		}
		return nil
	})
}
