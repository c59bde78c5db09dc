package state

import (
	"cmp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// What the replicas of a service can do for each other: keep serving while one of them stops, and refill a volume that
// was lost. A row is the record of one copy of a volume. It is a replica if its playbook declares that the service
// copies the data by itself, as the members of a database cluster do.

// MinAvailable returns how many of a service's n slots have to serve: min_available, or else all but one batch.
//
// A setting that can't be parsed gets its most cautious value: all slots for min_available, and one slot for a batch.
func (v View) MinAvailable(svc *api.Service, n int) int {
	p := svc.Spec.GetUpdate()
	if p.GetMinAvailable() != "" {
		if least, err := spec.Amount(p.MinAvailable, n); err == nil {
			return min(least, n)
		}
		return n
	}
	parallelism := p.GetParallelism()
	if r := v.Rollout(svc.RolloutId); IsGoingBack(r) && r.Outcome == "" { // a rollback has its own batches
		parallelism = cmp.Or(svc.Spec.GetRollback().GetParallelism(), parallelism)
	}
	size, err := spec.BatchSize(parallelism, n)
	if err != nil {
		size = 1
	}
	return max(n-size, 0)
}

// Peers returns the ids of a service's declared slots other than except: those that serve, and those that should but
// don't. A slot whose tasks an operation on volumes is about to stop doesn't serve.
func (v View) Peers(service string, except []string) (serving, out []string) {
	for slot, tasks := range v.SlotTasks(service) {
		if !IsRegular(slot) || slices.Contains(except, slot.Id) {
			continue
		}
		serves := StandingOf(slot, tasks, v.Node).Serving == ServingOnUpNode
		switch {
		case serves && !v.LastOperationRow(slot.Id).GetOperation().Halts():
			serving = append(serving, slot.Id)
		case !hasCompleted(Latest(tasks)): // a slot that has done its work isn't missing
			out = append(out, slot.Id)
		}
	}
	return serving, out
}

// IsReplicaVolume reports whether a row's stack declares that its service can fill it again from its peers.
func (v View) IsReplicaVolume(row *api.Volume) bool { return v.replicaSpec(row) != nil }

// replicaSpec returns the declaration of a row that is a replica, or nil.
func (v View) replicaSpec(row *api.Volume) *api.VolumeSpec {
	declared := VolumeSpecOf(v.ReleaseInForce(row.Stack()).GetSpec(), row.Name())
	if row.Kind != api.VolumeManaged || !declared.GetReplica() {
		return nil
	}
	return declared
}

// HasReadyPeer reports whether a service whose slots have their data in a row has another slot that serves. For the
// volume of db.1, that could be db.2.
func (v View) HasReadyPeer(row *api.Volume) bool {
	return slices.ContainsFunc(row.Slots, func(slot string) bool {
		service, _, _ := strings.Cut(slot, ".")
		serving, _ := v.Peers(service, row.Slots)
		return len(serving) > 0
	})
}

// CanRefill reports whether a lost row is better filled from its peers than from a backup, because a peer has its data
// on a node that is up. The peer's task needn't be ready: during a failover, or while the stack is stopped, none is.
func (v View) CanRefill(row *api.Volume) bool {
	declared := v.replicaSpec(row)
	if declared == nil {
		return false
	}
	return slices.ContainsFunc(v.VolumesOf(row.Stack()), func(peer *api.Volume) bool {
		// Both pointers lead into the spec of the same release, so they are equal for rows of the same declaration.
		isPeer := peer.Key() != row.Key() && v.replicaSpec(peer) == declared
		return isPeer && v.canFillPeers(peer)
	})
}

// canFillPeers reports whether a replica has its service's data, is on a node that is up, and is in use.
func (v View) canFillPeers(row *api.Volume) bool {
	if !isIntact(row) || v.Node(row.NodeId).GetStatus() != api.NodeUp {
		return false
	}
	// A slot whose volume was abandoned has started empty, and lacks the data itself until its task is ready.
	isBeingRefilled := func(slot string) bool { return v.Slot(slot).GetAbandoned() != "" }
	return len(v.VolumeUsers(row)) > 0 && !slices.ContainsFunc(row.Slots, isBeingRefilled)
}
