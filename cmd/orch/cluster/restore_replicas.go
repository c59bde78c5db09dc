package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/spec"
)

// isLost reports whether a volume was on a node that is gone for good, and hasn't come back.
func (r *recovery) isLost(v *api.VolumeStatus) bool {
	return r.isGone(v.Row.NodeId) && (v.Condition == api.VolumeStranded || v.Condition == api.VolumeUnreachable)
}

// servicesOf returns the ids of the services that use a volume.
func servicesOf(v *api.VolumeStatus) (ids []string) {
	for _, slot := range v.Slots {
		id, _, _ := strings.Cut(slot, ".")
		ids = append(ids, id)
	}
	return ids
}

func sharesService(a, b *api.VolumeStatus) bool {
	return slices.ContainsFunc(servicesOf(a), func(id string) bool { return slices.Contains(servicesOf(b), id) })
}

func sharesSlot(a, b *api.VolumeStatus) bool {
	return slices.ContainsFunc(a.Slots, func(slot string) bool { return slices.Contains(b.Slots, slot) })
}

// hasSurvivor reports whether a lost replica has a peer that isn't lost, and so has newer data than any backup.
func (r *recovery) hasSurvivor(v *api.VolumeStatus) bool {
	return v.Replica && slices.ContainsFunc(r.volumes, func(peer *api.VolumeStatus) bool {
		if !peer.Replica {
			return false
		}
		hasData := peer.Row.Exists && !peer.Row.Missing && !r.isLost(peer)
		return hasData && sharesService(v, peer) && !sharesSlot(v, peer)
	})
}

// findRefillable notes the services whose replicas may start empty: those that have a backup of one, and the services
// that they depend on, such as the etcd of a database. Any other would start without all of its data.
func (r *recovery) findRefillable(ctx context.Context) error {
	r.refillable = map[string]bool{}
	for _, v := range r.volumes {
		if !v.Replica || !r.backedUp[v.Id] {
			continue
		}
		for _, id := range servicesOf(v) {
			found, err := clients.Call(ctx, r.client.InspectService, &api.InspectServiceRequest{Service: id})
			if err != nil {
				return err
			}
			r.refillable[id] = true
			for _, d := range found.Service.GetSpec().GetDependsOn() {
				r.refillable[spec.ServiceID(v.Row.Stack(), d.Service)] = true
			}
		}
	}
	return nil
}

// isUnsavedReplica reports whether a volume is a lost replica without a backup of its own, which has to start empty.
func (r *recovery) isUnsavedReplica(v *api.VolumeStatus) bool {
	if !v.Replica || !r.isLost(v) || r.backedUp[v.Id] {
		return false
	}
	if r.failures[v.Row.Key()] != "" {
		return false // giving it up has failed, and recoverVolumes would otherwise try forever
	}
	return slices.ContainsFunc(servicesOf(v), func(id string) bool { return r.refillable[id] })
}

// mayStartEmpty reports whether a replica without a backup can be given up now.
func (r *recovery) mayStartEmpty(v *api.VolumeStatus) bool {
	if !r.isUnsavedReplica(v) {
		return false
	}
	awaitsPeer := false
	for _, other := range r.volumes {
		awaitsBackup := r.isLost(other) && r.backedUp[other.Id]
		if !awaitsBackup {
			continue
		}
		// The task also mounts a volume that comes from a backup, so it can't start before that anyway.
		if sharesSlot(v, other) {
			return true
		}
		// A peer's backup has to be back first, or this empty member could initialize an empty database.
		if sharesService(v, other) {
			awaitsPeer = true
		}
	}
	return !awaitsPeer
}

// startEmpty gives up a replica. No peer is ready yet, and its node is known to be gone, so it forces that.
func (r *recovery) startEmpty(ctx context.Context, row *api.Volume) {
	request := &api.VolumeRequest{Volume: row.Id, Node: row.NodeId, Generation: &row.Generation, Force: true}
	if _, err := clients.Call(ctx, r.client.AbandonVolume, request); err != nil {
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
