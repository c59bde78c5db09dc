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
		if t.Status.GetPreparedAt() == nil && !r.isLeftOut(t) {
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
		if r.isLeftOut(t) && !r.wouldStopRunningTask(t.SlotId) {
			continue
		}
		if r.cannotBePrepared(t) {
			return r.notPrepared(t)
		}
	}
	return nil
}

func (r *runner) notPrepared(t *api.Task) *api.Phrase {
	return phrase.NotPrepared(t.SlotId, r.nodeNameOf(t), whyNotRunning(t))
}

// isLeftOut reports whether a recovery goes on without a successor, which has failed before it could start. For
// example, the registry has deleted its image. The release that repairs that may need the data, and so may the other
// tasks. Its slot gets an ordinary task after the commit.
//
// A fault of the target isn't such a failure. It ends the recovery, so that the operator can choose another node.
func (r *runner) isLeftOut(successor *api.Task) bool {
	hasFailed := successor.Status.GetState() == api.TaskState_TASK_STATE_FAILED
	return r.isRecovery() && state.IsStandby(successor) && hasFailed
}

// wouldStopRunningTask reports whether a recovery would interrupt a slot. That takes a source that is up, and only
// lacks some of the data.
func (r *runner) wouldStopRunningTask(slot string) bool {
	return !r.isSourceLost() && slices.ContainsFunc(r.view.TasksIn(slot), state.Runs)
}

// noteLeftOut stores why the first successor was left out, if any, as the reason of the operation. The task itself may
// be forgotten before the operation ends.
func (r *runner) noteLeftOut() {
	successors := r.successors()
	if i := slices.IndexFunc(successors, r.isLeftOut); i >= 0 {
		why := r.notPrepared(successors[i])
		r.update(func(op *api.VolumeOperation) { op.ReasonPhrase = why })
	}
}

// startingSuccessors returns the successors that the commit lets start.
func (r *runner) startingSuccessors() []*api.Task {
	return slices.DeleteFunc(r.successors(), r.isLeftOut)
}

// succeed ends the operation. It keeps the reason that noteLeftOut has stored.
func (r *runner) succeed() { r.end(api.OutcomeSucceeded, r.op.ReasonPhrase) }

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
	message := phrase.Of(t.Status.GetMessage(), t.Status.GetMessagePhrase())
	if t.Status.GetHostFaultSince() != nil && message != nil {
		return message // the wait of a successor that was already prepared only names the operation
	}
	return firstReason(
		phrase.ReasonOf(t.Wait),
		message,
		phrase.Of(t.StopReason, t.StopReasonPhrase),
	)
}
