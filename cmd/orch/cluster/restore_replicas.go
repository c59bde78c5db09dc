package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// isLost reports whether a volume was on a node that is gone for good, and hasn't come back.
func (r *recovery) isLost(v *api.VolumeStatus) bool {
	return r.isGone(v.Row.NodeId) && (v.Condition == api.VolumeStranded || v.Condition == api.VolumeUnreachable)
}

// isUnsavedReplica reports whether a volume is a lost replica without a backup, which has to start empty.
func (r *recovery) isUnsavedReplica(v *api.VolumeStatus) bool {
	return v.Replica && r.isLost(v) && !r.backedUp[v.Id] && r.failures[v.Row.Key()] == ""
}

// mayStartEmpty reports whether a replica without a backup can be given up now. The backups of its service have to be
// back first, or an empty member could found an empty database. A task that also needs a backup waits for it anyway.
func (r *recovery) mayStartEmpty(v *api.VolumeStatus) bool {
	awaitsPeer := false
	for _, other := range r.volumes {
		if !r.isLost(other) || !r.backedUp[other.Id] {
			continue
		}
		for _, slot := range other.Slots {
			if slices.Contains(v.Slots, slot) {
				return r.isUnsavedReplica(v)
			}
			service, _, _ := strings.Cut(slot, ".")
			isPeer := func(own string) bool { return strings.HasPrefix(own, service+".") }
			awaitsPeer = awaitsPeer || slices.ContainsFunc(v.Slots, isPeer)
		}
	}
	return r.isUnsavedReplica(v) && !awaitsPeer
}

// startEmpty gives up a replica. No peer is ready yet, and its node is known to be gone, so it forces that.
func (r *recovery) startEmpty(ctx context.Context, row *api.Volume) {
	request := &api.VolumeRequest{Volume: row.Id, Node: row.NodeId, Generation: &row.Generation, Force: true}
	if _, err := r.client.AbandonVolume(ctx, connect.NewRequest(request)); err != nil {
		r.failures[row.Key()] = clients.Explain(err)
		return
	}
	r.emptied = append(r.emptied, row.Id)
	r.say("Volume %s is a replica without a backup, so it starts empty.", row.Id)
}

// emptiedNotes returns the summary's note about the replicas that have started empty, if there are any.
func (r *recovery) emptiedNotes() []string {
	if len(r.emptied) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("These replicas had no backup, and have started empty: %s.",
		strings.Join(r.emptied, ", "))}
}
