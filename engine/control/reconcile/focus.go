package reconcile

import (
	"iter"
	"slices"
	"strconv"

	"orch/engine/api"
	"orch/engine/state"
)

// A Focus only saves time. If one task of a service with 1,000 slots fails, the next plan reads that slot alone, and
// skips the others as the last plan has. Without a valid Focus, a plan reads all slots, which is always correct.
// control.Dirty owns the Focus between two plans.

// Focus names the slots that the next plan of a service has to read. Its owner must call Touch for each slot whose row,
// tasks or tasks' nodes change, or that a global service would have on a node that changes. It must drop the Focus when
// ChangesReplicas says so.
type Focus struct {
	slots []string // ids, in any order and with duplicates

	// The Focus is only valid while the state has these very rows. Rows are immutable, so comparing the pointers finds
	// any change. The zero Focus is never valid.
	svc     *api.Service
	rollout *api.Rollout

	// Epochs number the changes of the endpoint table. A ready task is in rotation once all nodes have applied its
	// epoch.
	epoch uint64 // the newest Task.epoch in the slots that it leaves out
	size  int    // how many slots the service has
}

// Touch adds a slot by its id. A nil Focus stays nil.
func (f *Focus) Touch(slot string) {
	if f == nil || f.svc == nil {
		return
	}
	f.slots = append(f.slots, slot)
	if len(f.slots) > max(16, f.size/4) {
		f.invalidate() // with so many, it is faster to read all slots in order
	}
}

// invalidate makes the next plan read all slots.
func (f *Focus) invalidate() { *f = Focus{} }

// isValid reports whether the slots that a Focus leaves out can still be skipped, and are in rotation. f may be nil.
func (f *Focus) isValid(svc *api.Service, r *api.Rollout, followed state.NodeProgress) bool {
	if f == nil {
		return false
	}
	return f.svc == svc && f.rollout == r && f.epoch <= followed.Applied
}

// ChangesReplicas reports whether a change of a slot's row changes which numbered replicas a service has. Either row
// may be nil. A global service needs no such check, as each plan gets the number of its slots from the view.
func ChangesReplicas(before, after *api.Slot) bool { return isReplica(before) != isReplica(after) }

// isReplica reports whether a slot counts as one of a service's replicas.
func isReplica(slot *api.Slot) bool {
	if !state.IsRegular(slot) {
		return false
	}
	_, err := strconv.Atoi(slot.Key)
	// Replicas are numbered from 1. Atoi alone would also accept keys such as "0" and "007".
	return err == nil && slot.Key[0] > '0'
}

// read returns the slots like View.SlotTasks.
func (f *Focus) read(v state.View) iter.Seq2[*api.Slot, []*api.Task] {
	return func(yield func(*api.Slot, []*api.Task) bool) {
		for _, id := range slices.Compact(slices.Sorted(slices.Values(f.slots))) {
			if slot := v.Slot(id); slot != nil && !yield(slot, v.TasksIn(id)) {
				return
			}
		}
	}
}
