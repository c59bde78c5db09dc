package state

import (
	"cmp"
	"slices"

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
func (v View) IsReplica(row *api.Volume) bool {
	release := v.Release(row.Stack(), v.Stack(row.Stack()).GetRelease())
	return row.Kind == api.VolumeManaged && VolumeSpecOf(release.GetSpec(), row.Name()).GetReplica()
}

// HasPeer reports whether a task that doesn't use a row is ready to fill it again: one of a service that uses the row.
func (v View) HasPeer(row *api.Volume) bool {
	return slices.ContainsFunc(v.VolumeUsers(row), func(slot string) bool {
		serving, _ := v.Peers(v.Slot(slot).ServiceId, row.Slots)
		return len(serving) > 0
	})
}

// CanRefill reports whether a lost row is better filled from its peers than from a backup.
func (v View) CanRefill(row *api.Volume) bool { return v.IsReplica(row) && v.HasPeer(row) }
