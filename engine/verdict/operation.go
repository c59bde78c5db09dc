package verdict

import (
	"cmp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// This file says how an operation on volumes, such as a move or a restore, is going.

// openOperation returns the change of a service whose data is being moved or replaced, or that pauses for
// that. Otherwise it returns nil.
func (s service) openOperation() *api.ChangeVerdict {
	isOwn := func(slot string) bool { return strings.HasPrefix(slot, s.row.Id+".") }
	for _, row := range s.view.BusyVolumes() {
		if slices.ContainsFunc(row.Operation.Slots, isOwn) || slices.Contains(row.Operation.Pauses, s.row.Id) {
			return s.changeOfOperation(row)
		}
	}
	return nil
}

// changeOfOperation returns how the operation on a volume is going. A fault of the tasks only blocks it while it waits
// for them, because the operation may be their repair.
func (s service) changeOfOperation(row *api.Volume) *api.ChangeVerdict {
	op := row.Operation
	health := s.status.Health
	cause := s.operationCause(row, s.tasksAffectedBy(op))
	switch {
	case hasFault(health) && op.Step == api.VolumeStart:
		return newChange(api.ChangeBlocked, fact{health.Cause, later(op.StepAt, health.Since)})
	case hasFault(health) && op.Wait != nil: // it stops no task while other replicas are missing
		cause.Text += ": " + phrase.Reason(op.Wait)
		return newChange(api.ChangeBlocked, fact{cause, later(op.Wait.Since, health.Since)})
	}
	// The operation is the same for all of its services, so it may also be waiting for a task of another one.
	if why := s.obstacleOfOperation(op); why.cause != nil {
		why.cause.Text = cause.Text + ": " + why.cause.Text
		return newChange(api.ChangeBlocked, why)
	}
	return newChange(api.ChangeProgressing, fact{cause, op.StartedAt})
}

// obstacleOfOperation returns the fault that keeps an operation in its step, or the zero value.
//
// The switch has no default, so that TestValuesAreNamed asks for the case of a new step.
func (s service) obstacleOfOperation(op *api.VolumeOperation) fact {
	isSuccessor := func(t *api.Task) bool { return t.Operation == op.Id && state.Wanted(t) }
	switch op.Step {
	case api.VolumePrepare, api.VolumeCopy: // a move waits between its passes, and the other kinds in prepare
		return cmp.Or(s.faultOfNodeAmong(op, isSuccessor), s.obstacleOfStop(op))
	case api.VolumeStop:
		return s.faultOfNodeAmong(op, func(t *api.Task) bool { return !state.Wanted(t) && !state.IsStandby(t) })
	case api.VolumeStart, api.VolumeMonitor:
		return cmp.Or(s.obstacleOfPaused(op), s.faultAmong(op, isSuccessor))
	case api.VolumeCheck, api.VolumeReceive, api.VolumeRestoring, api.VolumeLastPass:
		return fact{} // they wait for no task, and a fault of their work ends the operation
	}
	return fact{}
}

// obstacleOfStop returns the fault for which an operation doesn't stop its tasks yet, or the zero value.
func (s service) obstacleOfStop(op *api.VolumeOperation) fact {
	wait := op.Wait.GetReasonPhrase()
	if obstacle := phrase.ObstacleOf(wait); obstacle.Cause != "" {
		return fact{onNode(obstacle.Cause, obstacle.Node, phrase.Text(wait)), op.Wait.Since}
	}
	// A job that fails ends, but nobody sees the end of one whose node is out.
	job := s.view.Task(phrase.AwaitedJobTask(wait))
	if why := s.faultOfAny(job); isFaultOfNode(why.cause) {
		return fact{why.cause, later(op.Wait.Since, why.since)}
	}
	return fact{}
}

// obstacleOfPaused returns the wait of a restore if a service that it has paused can't start again, or the zero value.
func (s service) obstacleOfPaused(op *api.VolumeOperation) fact {
	if op.Wait == nil {
		return fact{}
	}
	other, health := s.findService(s.pausedBy(op), hasFault)
	if other == nil {
		return fact{}
	}
	return fact{because(api.CauseOperation, phrase.Reason(op.Wait)), later(op.Wait.Since, health.Since)}
}

// faultAmong returns the first fault of the matching tasks in an operation's slots, or the zero value.
func (s service) faultAmong(op *api.VolumeOperation, matches func(*api.Task) bool) fact {
	for _, slot := range op.Slots {
		for _, t := range s.view.TasksIn(slot) {
			if !matches(t) {
				continue
			}
			if why := s.faultOfAny(t); why.cause != nil {
				return fact{why.cause, later(op.StepAt, why.since)}
			}
		}
	}
	return fact{}
}

// faultOfNodeAmong is like faultAmong for tasks that only have to be prepared or to stop, which is up to their nodes.
func (s service) faultOfNodeAmong(op *api.VolumeOperation, matches func(*api.Task) bool) fact {
	return s.faultAmong(op, func(t *api.Task) bool { return matches(t) && isFaultOfNode(s.faultOfAny(t).cause) })
}

// faultOfAny is faultOf for a task of any service, which may be nil. Its text names the task's slot.
func (s service) faultOfAny(t *api.Task) fact {
	owner := s.view.Service(t.GetServiceId())
	if owner == nil {
		return fact{}
	}
	other := service{Judge: s.Judge, row: owner, isNew: isOnFirstStart(s.view, owner)}
	why := other.faultOf(t, s.view.TasksIn(t.SlotId))
	if why.cause == nil {
		return fact{}
	}
	text := why.cause.Text
	if t.Status.GetHostFaultSince() != nil { // the wait of a held task would only name the operation
		text = cmp.Or(t.Status.Message, text)
	}
	text = t.SlotId + ": " + text
	if isFaultOfNode(why.cause) {
		return fact{onNode(why.cause.Code, why.cause.Node, text), why.since}
	}
	// The other codes would say that the service's own program or placement is at fault.
	return fact{because(api.CauseOperation, text), why.since}
}

// isFaultOfNode reports whether a cause, which may be nil, is a node that can't start, stop or see its tasks.
func isFaultOfNode(cause *api.VerdictCause) bool {
	return cause.GetCode() == api.CauseNodeDown || cause.GetCode() == api.CauseNodeFaulty
}

// pausedBy returns the other services that an operation pauses.
func (s service) pausedBy(op *api.VolumeOperation) (all []*api.Service) {
	for _, id := range op.Pauses {
		if other := s.view.Service(id); other != nil && id != s.row.Id {
			all = append(all, other)
		}
	}
	return all
}

// tasksAffectedBy returns the tasks of the slots that an operation stops, and of the services that it pauses.
func (s service) tasksAffectedBy(op *api.VolumeOperation) (all []*api.Task) {
	for _, id := range op.Pauses {
		all = append(all, s.view.TasksOf(id)...)
	}
	for _, slot := range op.Slots {
		all = append(all, s.view.TasksIn(slot)...)
	}
	return all
}
