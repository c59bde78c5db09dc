package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
)

// A rollout may take snapshots of volumes, to which a rollback can take the data back ("rewind"). No task of the new
// version starts before the snapshots exist, and no task writes while the data goes back.

// volumeSnapshotWait returns why a task may not start yet because of a snapshot, or nil.
func (s *service) volumeSnapshotWait(t *api.Task) *api.Wait {
	why := volumesnapshot.HoldsTask(s.view, s.svc, t)
	if why == nil && s.rollbackOfData().byOperator {
		why = s.whyAwaitOutgoing()
	}
	if why == nil {
		return nil
	}
	return s.newWait(why)
}

// dataRollback says in which of two ways the data of a stack is going back, if any.
type dataRollback struct {
	// rewinding has the snapshots that an automatic rollback restores. Only the tasks that write to their volumes stop.
	rewinding []*api.Volume
	// byOperator is set during an operator's rollback with data. No task starts until the stack's outgoing tasks have
	// ended, which have the version or the data that it replaces.
	byOperator bool
}

func (s *service) rollbackOfData() dataRollback {
	return s.dataRollback.get(func() dataRollback {
		if !s.view.HasVolumes(s.svc.Stack) {
			return dataRollback{}
		}
		r := s.view.Release(s.svc.Stack, s.svc.Release)
		return dataRollback{
			rewinding:  volumesnapshot.Rewinding(s.view, s.svc.Stack),
			byOperator: state.TakesDataBack(r) && r.Outcome == "",
		}
	})
}

// whyAwaitOutgoing names a task of the stack that may still run the other version, or on the other data; or returns
// nil.
func (s *service) whyAwaitOutgoing() *api.Phrase {
	for _, svc := range s.view.ServicesOf(s.svc.Stack) {
		for t := range s.view.EachTaskOf(svc.Id) {
			if state.MayRun(t) && s.view.IsOutgoing(t) {
				return phrase.AwaitsOutgoing(t.Id)
			}
		}
	}
	return nil
}

// writesToRewindingVolume reports whether a slot writes to a volume whose data is about to go back.
func (s *service) writesToRewindingVolume(slot *api.Slot) bool {
	return slices.ContainsFunc(s.rollbackOfData().rewinding, func(snap *api.Volume) bool {
		writes := func(t *api.Task) bool { return state.Live(t) && s.view.Writes(t, snap) }
		if slices.ContainsFunc(s.tasks[slot.Id], writes) {
			return true
		}
		// No task writes now, but the slot's next one might. Rewinding only returns snapshots whose copy exists.
		usesVolume := slices.Contains(s.view.CopyOn(snap.Id, snap.NodeId).Slots, slot.Id)
		return usesVolume && s.view.MayWrite(s.svc, slot.Version, snap)
	})
}

// yieldToDataRollback stops the tasks of a slot that are in the way of data that goes back, and reports whether that is
// all there is to do in the slot now.
func (s *service) yieldToDataRollback(slot *api.Slot) (done bool) {
	if s.writesToRewindingVolume(slot) {
		s.stopTasks(slot.Id, phrase.DataGoesBack, state.Live)
		return true
	}
	// A rollback with data stops the outgoing tasks in Apply. But a plan from before it may have created one since.
	isLate := func(t *api.Task) bool { return state.Wanted(t) && s.view.IsOutgoing(t) }
	if s.rollbackOfData().byOperator && slices.ContainsFunc(s.tasks[slot.Id], isLate) {
		s.stopTasks(slot.Id, phrase.DataGoesBack, isLate)
		return true
	}
	return false
}

// isJobDataRewinding reports whether a job writes to a volume whose data is about to go back.
func (s *service) isJobDataRewinding() bool {
	return slices.ContainsFunc(s.slotIDs, func(id string) bool {
		return s.writesToRewindingVolume(s.slot[id])
	})
}
