package state

import (
	"cmp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// What the replicas of a service can do for each other.

// MinAvailable returns how many of a service's n slots have to serve: min_available, or else all but one batch.
func (v View) MinAvailable(svc *api.Service, n int) int {
	p := svc.Spec.GetUpdate()
	if p.GetMinAvailable() != "" {
		if least, err := spec.Amount(p.MinAvailable, n); err == nil {
			return min(least, n)
		}
		return n
	}
	parallelism := p.GetParallelism()
	if r := v.Rollout(svc.RolloutId); IsGoingBack(r) && r.Outcome == "" {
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
	serves := func(t *api.Task) bool {
		return Serving(t) && !t.Unreachable && v.Node(t.NodeId).GetStatus() == api.NodeUp
	}
	for slot, tasks := range v.SlotTasks(service) {
		switch {
		case !Declared(slot), slices.Contains(except, slot.Id):
		case slices.ContainsFunc(tasks, serves) && !v.MovedRow(slot.Id).GetOperation().Halts():
			serving = append(serving, slot.Id)
		case Latest(tasks).GetStatus().GetState() != api.TaskState_TASK_STATE_COMPLETE:
			out = append(out, slot.Id)
		}
	}
	return serving, out
}

// IsReplica reports whether a row's stack declares that its service can fill it again from its peers.
func (v View) IsReplica(row *api.Volume) bool { return v.replicaSpec(row) != nil }

// replicaSpec returns the declaration of a row that is a replica, or nil.
func (v View) replicaSpec(row *api.Volume) *api.VolumeSpec {
	declared := VolumeSpecOf(v.ReleaseInForce(row.Stack()).GetSpec(), row.Name())
	if row.Kind != api.VolumeManaged || !declared.GetReplica() {
		return nil
	}
	return declared
}

// HasReadyPeer reports whether a service that has used a row has a ready task which doesn't.
func (v View) HasReadyPeer(row *api.Volume) bool {
	return slices.ContainsFunc(row.Slots, func(slot string) bool {
		service, _, _ := strings.Cut(slot, ".")
		serving, _ := v.Peers(service, row.Slots)
		return len(serving) > 0
	})
}

// CanRefill reports whether a lost row is better filled from its peers than from a backup: one of them has its data on
// a node that is up. That one needn't be ready, which it isn't during a failover or while the stack is stopped.
func (v View) CanRefill(row *api.Volume) bool {
	declared := v.replicaSpec(row)
	isUnfilled := func(slot string) bool { return v.Slot(slot).GetAbandoned() != "" }
	return declared != nil && slices.ContainsFunc(v.VolumesOf(row.Stack()), func(peer *api.Volume) bool {
		return peer.Key() != row.Key() && v.replicaSpec(peer) == declared && peer.Exists && !peer.Missing &&
			!peer.Outdated && v.Node(peer.NodeId).GetStatus() == api.NodeUp && len(v.VolumeUsers(peer)) > 0 &&
			!slices.ContainsFunc(peer.Slots, isUnfilled)
	})
}
