package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/operation"
)

// An operation on volumes, such as a move or a restore (package engine/volume/operation), only changes rows. This file
// makes the tasks follow its steps:
//
//  1. While it prepares, a slot gets a held successor on the target node, called the standby.
//  2. While it halts, the other tasks of the slot stop, so that the data no longer changes.
//  3. After the commit, the successor starts. Any task that still has the former data is stopped.

// followOperation carries out what a slot's operation asks for, and reports whether that is all there is to do in the
// slot now.
func (s *service) followOperation(slot *api.Slot) (done bool) {
	row := s.view.LastOperationRow(slot.Id) // the volume with the slot's current or last operation, or nil
	// The standby comes first, as it also has to be looked after while the steps below return early.
	for _, t := range s.tasks[slot.Id] {
		if state.Live(t) && s.isUncommittedStandby(t) {
			s.tendStandby(slot, row, t)
		}
	}
	if s.stopOnOutdatedData(slot.Id) {
		return true
	}
	if row.GetOperation().Halts() {
		s.watchDeadline(row)
		s.halt(slot, row)
		return true
	}
	// The standby skips the waits of an ordinary task, as it is only prepared for now. startWait checks them later.
	if s.needsStandby(slot, row) {
		t := s.newTask(slot)
		t.Hold = true
		t.Operation = row.Operation.Id
		s.Changes.Create = append(s.Changes.Create, t)
		s.Place = append(s.Place, t)
		return true
	}
	return false
}

// needsStandby reports whether a row's operation is waiting for a slot to create its held successor. row may be nil.
func (s *service) needsStandby(slot *api.Slot, row *api.Volume) bool {
	if !row.Busy() || row.Operation.Step != api.VolumePrepare {
		return false
	}
	op := row.Operation
	wasCreated := slices.ContainsFunc(s.tasks[slot.Id], func(t *api.Task) bool { return t.Operation == op.Id })
	return !wasCreated && s.view.NeedsSuccessor(op, slot.Id)
}

// isUncommittedStandby reports whether a task was prepared for an operation that isn't committed, and may never be.
// That includes a task left over from an earlier operation. After the commit, it is an ordinary held task, which
// advanceHeld starts.
func (s *service) isUncommittedStandby(t *api.Task) bool {
	if !state.IsStandby(t) {
		return false
	}
	op := s.view.LastOperationRow(t.SlotId).GetOperation()
	return op.GetId() != t.Operation || !op.Committed()
}

// tendStandby keeps a held successor until the commit, or stops it if there will be none. row may be nil.
func (s *service) tendStandby(slot *api.Slot, row *api.Volume, t *api.Task) {
	if !row.Busy() || row.Operation.Id != t.Operation { // its operation has ended without a commit
		s.stop(t, phrase.NotNeeded)
		s.giveUpIfLost(t)
		return
	}
	// The successor must not get around the restart policy. A restore is exempt: bad or missing data may be why the
	// slot was given up, and the operator restores it to get the service back (see TestRestoreInAnyCondition).
	if s.hasEndedForGood(slot) && !volumeop.Of(row.Operation).Restores {
		s.stop(t, phrase.WouldNotStartAgain)
		return
	}
	if !state.Wanted(t) {
		return
	}
	if t.NodeId == "" {
		s.Place = append(s.Place, t)
	} else if t.Status.GetPreparedAt() != nil {
		s.setWaitOnce(t, s.commitWait(row))
	}
}

// hasEndedForGood reports whether a slot's latest task has ended, and the restart policy allows no other.
func (s *service) hasEndedForGood(slot *api.Slot) bool {
	latest := state.Latest(s.tasks[slot.Id])
	return latest != nil && !state.Live(latest) && s.nextTask(slot) == nil
}

func (s *service) commitWait(row *api.Volume) *api.Wait {
	return s.newWait(phrase.AwaitsCommit(volumeop.Of(row.Operation).Noun, row.Id))
}

// watchDeadline limits how long an operation keeps tasks stopped. Once it is in Plan.Overdue, package control fails it,
// and a later plan starts the tasks again.
func (s *service) watchDeadline(row *api.Volume) {
	op := row.Operation
	if deadline := op.Deadline.AsTime(); s.now.Before(deadline) {
		s.wakeAt(deadline)
	} else if !slices.Contains(s.Overdue, op.Id) {
		s.Overdue = append(s.Overdue, op.Id)
	}
}

// halt stops the tasks of a slot for an operation. If the operation stops both db and web, which depends on db, then db
// waits until web has stopped, so that web can finish its requests.
//
// A move has waited for min_available before this step. AwaitsPeers checks that again, as a drain may have stopped
// another replica in the same moment. The tasks then keep running, and the step may run into its deadline.
func (s *service) halt(slot *api.Slot, row *api.Volume) {
	mustWait := slices.ContainsFunc(row.Operation.Slots, s.stopsEarlier) || s.awaitsPausedClients() ||
		operation.AwaitsPeers(s.view, operation.Rows(s.view, row.Operation.Id)) != nil
	for _, t := range s.tasks[slot.Id] {
		if !state.Live(t) || state.IsStandby(t) {
			continue
		}
		if s.isLost(t) { // its node is down or removed, so no agent would report its stop
			s.giveUpIfLost(t)
		} else if !mustWait {
			s.stop(t, phrase.StopsForCopy(volumeop.Of(row.Operation).Noun, row.Id))
		}
	}
}

// stopsEarlier reports whether a slot of an operation has a task that has to end before this service's tasks stop: one
// that depends on this service, or a job's, which is never interrupted. The service's own slots have neither.
func (s *service) stopsEarlier(slot string) bool {
	return slices.ContainsFunc(s.view.TasksIn(slot), func(t *api.Task) bool {
		if !state.Live(t) || t.NodeId == "" || state.IsStandby(t) {
			return false
		}
		other := s.view.Service(t.ServiceId)
		return other != nil && (other.Spec.Mode == api.ModeJob || dependsOn(other, s.svc.Name))
	})
}

// isJobHalted reports whether an operation keeps a job from starting a run. Slot 1 stands for the job, as every run
// uses it.
func (s *service) isJobHalted() bool {
	for _, row := range s.view.BusyVolumes() {
		takesPart := row.Stack() == s.svc.Stack && slices.Contains(row.Operation.Slots, state.SlotID(s.svc.Id, "1"))
		if takesPart && row.Operation.Halts() {
			s.watchDeadline(row)
			return true
		}
	}
	return false
}

// stopOnOutdatedData stops the tasks of a slot whose data isn't the current one, and reports whether there are any. A
// task that is stopped hasn't failed.
func (s *service) stopOnOutdatedData(slot string) (found bool) {
	for _, t := range s.tasks[slot] {
		if !state.Wanted(t) || s.isUncommittedStandby(t) {
			continue
		}
		// Nobody can stop a task whose node was removed, so noteNodes marks it as lost.
		if id := s.view.MismatchedVolume(t); id != "" && !s.isLostForGood(t) {
			s.stop(t, phrase.DataReplaced(id))
			found = true
		}
	}
	return found
}
