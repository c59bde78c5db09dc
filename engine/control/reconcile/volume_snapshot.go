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
//
// Data goes back in two ways. An automatic rollback rewinds single volumes, and only the tasks that write to them stop
// (rewinds). An operator's rollback with data is a release of its own (takesDataBack). Its tasks don't start until all
// outgoing tasks of the stack have ended, which are those with the version or the data that it replaces.

// volumeSnapshotWait returns why a task may not start yet because of a snapshot, or nil.
func (s *service) volumeSnapshotWait(t *api.Task) *api.Wait {
	why := volumesnapshot.HoldsTask(s.view, s.svc, t)
	if why == nil && s.takesDataBack() {
		why = s.whyAwaitOutgoing()
	}
	if why == nil {
		return nil
	}
	return s.newWait(why)
}

// dataFacts is what a plan has looked up about its stack's data.
type dataFacts struct {
	known     bool
	rewinding []*api.Volume // see volumesnapshot.Rewinding
	goesBack  bool          // an operator's rollback with data is under way
}

// data returns the facts, which it looks up once for each plan.
func (s *service) data() *dataFacts {
	facts := &s.dataFacts
	if facts.known {
		return facts
	}
	facts.known = true
	if s.view.HasVolumes(s.svc.Stack) {
		r := s.view.Release(s.svc.Stack, s.svc.Release)
		facts.rewinding = volumesnapshot.Rewinding(s.view, s.svc.Stack)
		facts.goesBack = state.TakesDataBack(r) && r.Outcome == ""
	}
	return facts
}

func (s *service) takesDataBack() bool { return s.data().goesBack }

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

// rewinds reports whether a slot writes to a volume whose data is about to go back.
func (s *service) rewinds(slot *api.Slot) bool {
	return slices.ContainsFunc(s.data().rewinding, func(snap *api.Volume) bool {
		writes := func(t *api.Task) bool { return state.Live(t) && s.view.Writes(t, snap) }
		if slices.ContainsFunc(s.tasks[slot.Id], writes) {
			return true
		}
		// No task writes now, but the slot's next one might. Rewinding only returns snapshots whose copy exists.
		usesVolume := slices.Contains(s.view.CopyOn(snap.Id, snap.NodeId).Slots, slot.Id)
		return usesVolume && s.view.MayWrite(s.svc, slot.Version, snap)
	})
}

// yieldToData stops the tasks of a slot that are in the way of data that goes back, and reports whether that is all
// there is to do in the slot now.
func (s *service) yieldToData(slot *api.Slot) (done bool) {
	if s.rewinds(slot) {
		s.stopTasks(slot.Id, phrase.DataGoesBack, state.Live)
		return true
	}
	// A rollback with data stops the outgoing tasks in Apply. But a plan from before it may have created one since.
	isLate := func(t *api.Task) bool { return state.Wanted(t) && s.view.IsOutgoing(t) }
	if s.takesDataBack() && slices.ContainsFunc(s.tasks[slot.Id], isLate) {
		s.stopTasks(slot.Id, phrase.DataGoesBack, isLate)
		return true
	}
	return false
}

// jobRewinds reports whether a job writes to a volume whose data is about to go back.
func (s *service) jobRewinds() bool {
	return slices.ContainsFunc(s.slotIDs, func(id string) bool { return s.rewinds(s.slot[id]) })
}
