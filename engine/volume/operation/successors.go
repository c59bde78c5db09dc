package operation

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// successors returns the tasks that were prepared for the operation.
func (r *runner) successors() []*api.Task {
	return r.tasks(func(t *api.Task) bool { return t.Operation == r.op.Id })
}

// unpreparedSuccessor returns a successor that its node hasn't prepared yet, or nil.
func (r *runner) unpreparedSuccessor() *api.Task {
	for _, t := range r.successors() {
		if t.Status.GetPreparedAt() == nil {
			return t
		}
	}
	return nil
}

// lacksSuccessor reports whether package reconcile has yet to create the successor of a slot.
func (r *runner) lacksSuccessor() bool {
	successors := r.successors()
	for _, slot := range r.op.Slots {
		if slices.ContainsFunc(successors, func(t *api.Task) bool { return t.SlotId == slot }) {
			continue
		}
		// In the restore of a stack, each row has its own target, so the row on the slot's node counts.
		op := r.view.LastOperationRow(slot).GetOperation()
		if op == nil { // no row outside the trash has an operation with this slot
			op = r.op
		}
		if r.view.NeedsSuccessor(op, slot) {
			return true
		}
	}
	return false
}

// hostFaultTimeout is how long the target's host may keep a task from being prepared.
const hostFaultTimeout = 30 * time.Second

// failedSuccessor returns why a successor won't start, or nil.
func (r *runner) failedSuccessor() *api.Phrase {
	for _, t := range r.successors() {
		if r.cannotBePrepared(t) {
			return phrase.NotPrepared(t.SlotId, r.nodeNameOf(t), whyNotRunning(t))
		}
	}
	return nil
}

func (r *runner) cannotBePrepared(successor *api.Task) bool {
	if !state.Wanted(successor) {
		return true // it has failed, as for a missing image, or was stopped
	}
	if successor.NodeId == "" && successor.Wait != nil {
		return true // the scheduler can't place it on the target
	}
	faultSince := successor.Status.GetHostFaultSince()
	return faultSince != nil && r.reachedOrWake(faultSince.AsTime().Add(hostFaultTimeout))
}

// whyNotRunning returns what is known about why a task doesn't run.
func whyNotRunning(t *api.Task) *api.Phrase {
	return firstReason(
		phrase.ReasonOf(t.Wait),
		phrase.Of(t.Status.GetMessage(), t.Status.GetMessagePhrase()),
		phrase.Of(t.StopReason, t.StopReasonPhrase),
	)
}
