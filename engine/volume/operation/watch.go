package operation

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
)

// The steps after the commit. In start, the operation waits until its successors, the tasks that it has prepared, are
// ready. In monitor, they have to stay up for a while. A failure here rolls nothing back.

// minMonitor is how long new tasks have to stay up, unless their services are monitored for longer after updates.
const minMonitor = 2 * time.Second

// watchSuccessors ends a committed operation once its tasks have been ready for a while, or one of them fails.
func (r *runner) watchSuccessors() {
	var unready []*api.Task
	for _, t := range r.startingSuccessors() {
		if why := r.failureOf(t); why != nil {
			r.failAfterCommit(why)
			return
		}
		if r.isStillStarting(t) {
			unready = append(unready, t)
		}
	}
	unready = append(unready, r.unreadyPausedTasks()...)
	if len(unready) > 0 {
		r.awaitReadiness(unready)
		return
	}

	// All tasks are ready.
	switch {
	case !r.kind.Has(api.VolumeMonitor): // a backup, whose tasks are back on the same data
		r.recordDowntime()
		r.succeed()
	case r.op.Step == api.VolumeStart:
		r.recordDowntime()
		// The next case ends this step. Its deadline only applies to a task that becomes unready again.
		r.enter(api.VolumeMonitor, r.monitorPeriod()+startTimeout)
	case r.reachedOrWake(r.op.StepAt.AsTime().Add(r.monitorPeriod())):
		r.succeed()
	case r.op.Wait != nil: // a task was unready for a while during the step monitor
		r.update(func(op *api.VolumeOperation) { op.Wait = nil })
	}
}

// failureOf returns how a successor has failed, or nil.
func (r *runner) failureOf(t *api.Task) *api.Phrase {
	switch t.Status.GetState() {
	case api.TaskState_TASK_STATE_FAILED, api.TaskState_TASK_STATE_LOST:
		return r.withMigration(t, phrase.FailsOnTarget(t.Id, r.nodeNameOf(t), whyNotRunning(t)))
	}
	if state.Wanted(t) && r.view.Node(t.NodeId).GetStatus() != api.NodeUp {
		return phrase.NodeDown(r.nodeNameOf(t))
	}
	return nil
}

// isStillStarting reports whether the operation has to wait for a successor to become ready.
func (r *runner) isStillStarting(t *api.Task) bool {
	if !state.Wanted(t) {
		return false // an operator has stopped or replaced it meanwhile
	}
	// A successor that is still held after the commit waits for a dependency. A recovery doesn't fail for
	// that, because the dependency's own recovery may take longer.
	if t.Hold && r.isRecovery() && r.reachedOrWake(r.op.Deadline.AsTime()) {
		return false
	}
	// Its dependency may be the task that was left out, and the operator has to hear of that to repair it.
	if hasLeftOutTask := r.op.ReasonPhrase != nil; t.Hold && hasLeftOutTask {
		return false
	}
	return !state.Ready(t)
}

// monitorPeriod returns how long the successors have to stay up.
func (r *runner) monitorPeriod() time.Duration {
	period := minMonitor
	for _, t := range r.successors() {
		update := r.view.Service(t.ServiceId).GetSpec().GetUpdate()
		period = max(period, update.GetMonitor().AsDuration())
	}
	return period
}

// failAfterCommit ends a committed operation as failed. The new data stays, because a task may have written to it.
func (r *runner) failAfterCommit(why *api.Phrase) {
	if r.isBackup() {
		r.recordDowntime() // the backup is still good, and records for how long it has stopped the tasks
		r.end(api.OutcomeFailed, why)
		return
	}
	r.end(api.OutcomeFailed, phrase.StaysOnTarget(r.targetName(), why, r.wayBack()))
}

// wayBack tells an operator how to return to the data from before the commit.
func (r *runner) wayBack() *api.Phrase {
	for _, row := range r.rows {
		for _, old := range r.view.Copies(row.Id) {
			isFromBefore := old.Operation.GetId() != r.op.Id // after an undelete, the trash has the new data
			// An Unseen copy is on a lost node, so it can't be used.
			isWithinReach := !old.Missing && !old.Trash.GetUnseen()
			if old.Trash.GetOperation() == r.op.Id && isFromBefore && isWithinReach {
				return r.undeleteHint(old)
			}
		}
	}
	// Folders and external volumes have no trash, but a move leaves their files on the source.
	if source := r.view.Node(r.op.Source); source != nil && r.isMove() {
		return phrase.OldCopyHint(r.rows[0].Id, source.Name)
	}
	return phrase.NoOldCopy
}

// undeleteHint names the command that brings back a copy which the commit has replaced.
func (r *runner) undeleteHint(old *api.Volume) *api.Phrase {
	switch {
	case !r.kind.Restores:
		return phrase.UndeleteHint(old.Id, old.NodeName)
	case r.op.OfStack && volume.IsLastReplaced(r.view, old):
		return phrase.ReverseHint("orch volume undelete " + old.Stack())
	}
	return phrase.ReverseHint(volume.UndeleteCommand(r.view, old))
}
