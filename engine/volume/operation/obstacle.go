package operation

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// ending is how and why an operation ends before its commit.
type ending struct {
	outcome string
	why     *api.Phrase
}

func failure(why *api.Phrase) *ending      { return &ending{api.OutcomeFailed, why} }
func cancellation(why *api.Phrase) *ending { return &ending{api.OutcomeCancelled, why} }

// nodeDownTimeout is how long a node may be down while the tasks still run. Agents resume their work, except for an
// import, so a copy of hours survives a restart.
const nodeDownTimeout = time.Minute

// obstacle returns the outcome and the reason of an operation that can't reach its commit, or nil. If there are
// several reasons, the first one counts. Causes come before their symptoms: a node that is down also makes work fail
// and deadlines pass.
func (r *runner) obstacle() *ending {
	if why := r.changedStack(); why != nil {
		if r.kind.Routine {
			return cancellation(why) // a backup that gives way to a release hasn't failed
		}
		return failure(why)
	}
	// returnedData only applies to a recovery, whose lost data may turn up again.
	if why := firstReason(r.unavailableNode(), r.returnedData(), r.changedRow()); why != nil {
		return failure(why)
	}
	// A backup or a restore fails or is cancelled together with the BackupRun that does its work.
	if end := r.endedRun(); end != nil {
		return end
	}
	if why := firstReason(r.failedWork(), r.failedSuccessor(), r.newlyLostTask(), r.overdue()); why != nil {
		return failure(why)
	}
	return nil
}

// firstReason returns the first reason that isn't nil, or nil.
func firstReason(reasons ...*api.Phrase) *api.Phrase { return cmp.Or(reasons...) }

// changedStack returns how the stack has changed since the operation began, or nil. Any such change may affect which
// tasks take part.
func (r *runner) changedStack() *api.Phrase {
	stack := r.view.Stack(r.rows[0].Stack())
	hadStack := r.op.Release > 0 // an import or a restore may fill a volume before its stack is deployed
	switch {
	case stack.GetRemoved() || (hadStack && stack == nil):
		return phrase.StackRemoved
	case stack.GetRelease() != r.op.Release:
		return phrase.StackReleased(stack.GetRelease())
	case stack.GetStopped() && !r.op.StackStopped:
		return phrase.StackStopped
	case !stack.GetStopped() && r.op.StackStopped:
		// No task starts on a row that a restore has created and is still filling. So if all rows are like that, the
		// stack may be started early. On any other row, tasks would write to data that is about to be replaced.
		if len(filter(r.rows, state.IsUnfilled)) == len(r.rows) {
			return nil
		}
		return phrase.StackStarted
	}
	return nil
}

// unavailableNode returns which node the operation has lost, or nil.
func (r *runner) unavailableNode() *api.Phrase {
	for _, n := range r.neededNodes() {
		if n == nil {
			return phrase.NodeLeft
		}
		if n.Status != api.NodeUp && !r.mayWaitFor(n) {
			return phrase.NodeDown(n.Name)
		}
		// A source may be drained, as that is the usual reason for a move.
		if n.Availability == api.NodeDrain && !slices.Contains(r.sources(), n.Id) {
			return phrase.NodeDrained(n.Name)
		}
	}
	return nil
}

// mayWaitFor reports whether the operation keeps waiting for a node that is down.
func (r *runner) mayWaitFor(n *api.Node) bool {
	if r.kind.Has(api.VolumeReceive) {
		return false // the upload of an import can't be resumed
	}
	if r.op.Halts() {
		return false // the tasks are stopped, so waiting would be downtime
	}
	return !r.reachedOrWake(n.StatusSince.AsTime().Add(nodeDownTimeout))
}

// neededNodes returns the nodes that the operation needs, with nil for one that was removed. In the restore of a stack,
// the other rows' targets are their sources.
func (r *runner) neededNodes() []*api.Node {
	all := []*api.Node{r.view.Node(r.op.Target)}
	if r.kind.NeedsSource { // imports and recoveries may replace data whose node is gone
		for _, id := range r.sources() {
			all = append(all, r.view.Node(id))
		}
	}
	return all
}

// changedRow returns which row is no longer what the operation began with, or nil.
func (r *runner) changedRow() *api.Phrase {
	if len(r.rows) != len(r.op.Rows) { // a row was deleted, or has lost the operation
		return phrase.RowChanged(r.rows[0].Id)
	}
	for _, row := range r.rows {
		if r.hasChanged(row) {
			return phrase.RowChanged(row.Id)
		}
	}
	return nil
}

func (r *runner) hasChanged(row *api.Volume) bool {
	if row.InTrash() || row.Outdated || row.NodeId != row.Operation.Source {
		return true
	}
	if row.Missing && r.readsOldData() { // an import or a restore replaces the data anyway
		return true
	}
	// If the target has got another copy meanwhile, the commit would give it two.
	onTarget := r.view.CopyOn(row.Id, row.Operation.Target)
	return onTarget != nil && onTarget.Number != row.Number
}

// failedWork returns the error that the target has reported, or nil.
func (r *runner) failedWork() *api.Phrase {
	for _, row := range r.rows {
		if text := row.Operation.Work.GetError(); text != "" {
			why := phrase.WorkFailed(row.Id, r.targetName(), phrase.Quote(text))
			if isOutOfRoom(text) {
				return r.withTrashHint(why, r.op.Target)
			}
			return why
		}
	}
	return nil
}

// overdue returns which deadline has passed, or nil. A wait, such as for min_available, extends the step's deadline to
// its own, so it is checked first to give the more precise reason.
func (r *runner) overdue() *api.Phrase {
	if w := r.op.Wait; w != nil && r.reachedOrWake(w.Deadline.AsTime()) {
		return phrase.WaitedTooLong(waitTimeout, phrase.ReasonOf(w))
	}
	if !r.reachedOrWake(r.op.Deadline.AsTime()) {
		return nil
	}
	if r.op.Halts() {
		return phrase.StopTimedOut
	}
	timeout := r.op.Deadline.AsTime().Sub(r.op.StepAt.AsTime())
	why := phrase.StepTimedOut(r.op.Step, timeout.Round(time.Second))
	if r.op.Step == api.VolumePrepare {
		if message := r.unpreparedSuccessor().GetStatus().GetMessage(); message != "" {
			return phrase.Because(why, phrase.Quote(message))
		}
	}
	return why
}
