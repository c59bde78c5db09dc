package verdict

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/control/status"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// This file finds the slots that don't serve, and why.

// fact is a cause with its start, which is nil if it is unknown. The zero value is none.
type fact struct {
	cause *api.VerdictCause
	since *timestamppb.Timestamp
}

// slotCounts is what the slots of a service say about its health.
type slotCounts struct {
	serving     int32
	hasSlowTask bool
	lastReady   *timestamppb.Timestamp // when the last of the serving slots began to serve

	// The rest is about the regular slots that don't serve.
	worst               fact // the first fault, or else the first ordinary cause
	firstLoss, lastLoss *timestamppb.Timestamp
}

func (s service) countSlots() slotCounts {
	var c slotCounts
	findNode := s.view.NodeFinder()
	serves := func(t *api.Task) bool { return status.IsKnownToServe(t, findNode(t.NodeId)) }
	isSlow := func(t *api.Task) bool { return state.IsSlow(t) && findNode(t.NodeId).GetStatus() == api.NodeUp }
	for slot, tasks := range s.view.SlotTasks(s.row.Id) {
		if i := slices.IndexFunc(tasks, serves); i >= 0 {
			c.serving++
			c.lastReady = later(c.lastReady, tasks[i].Status.ReadySince)
			continue
		}
		c.hasSlowTask = c.hasSlowTask || slices.ContainsFunc(tasks, isSlow)
		if state.IsRegular(slot) {
			c.addLoss(s.sinceLastServed(s.whyNotServing(slot, tasks), tasks))
		}
	}
	if c.worst.cause == nil { // if it lacks tasks, their slots have yet to be created
		c.addLoss(s.whyNoTask())
	}
	if c.worst.cause.Code == api.CauseFirstStart {
		c.worst.cause.Dependency = s.awaitedStart()
	}
	return c
}

func (c *slotCounts) addLoss(why fact) {
	c.firstLoss = earlier(c.firstLoss, why.since)
	c.lastLoss = later(c.lastLoss, why.since)
	isFirstFault := isOrdinary(c.worst.cause) && !isOrdinary(why.cause)
	// A failed node or dependency must not hide a fault that will still be there once it is back.
	isFirstOwnFault := isOwnFault(why.cause) && !isOwnFault(c.worst.cause)
	if c.worst.cause == nil || isFirstFault || isFirstOwnFault {
		c.worst = why
	}
}

// isOwnFault reports whether a cause, which may be nil, lies with the service's own program.
func isOwnFault(cause *api.VerdictCause) bool {
	return slices.Contains([]string{api.CauseTaskFailing, api.CauseTaskUnready, api.CauseTaskSlow}, cause.GetCode())
}

// whyNotServing returns why none of a slot's tasks serves. They are in the order of their creation.
func (s service) whyNotServing(slot *api.Slot, tasks []*api.Task) fact {
	pausing := s.pausingRow()
	if pausing.GetOperation().Halts() {
		return s.stoppedFor(pausing, tasks) // its tasks may have been failing, but now they aren't meant to run
	}
	if why := s.faultOf(state.Latest(tasks), tasks); isOwnFault(why.cause) {
		return why
	}
	// The oldest fault comes next: if a task is lost with its node, it matters less that its successor finds no room.
	for _, t := range tasks {
		if why := s.faultOf(t, tasks); why.cause != nil {
			keepsFailing := t.Failures > 0 && t.Status.GetReadySince() == nil
			if keepsFailing && why.cause.Code == api.CauseNodeDown {
				why.cause.Node = "" // it was failing before its node did, so the node's return won't be enough
			}
			return why
		}
	}
	if row := s.view.LastOperationRow(slot.Id); row.Busy() {
		return s.stoppedFor(row, tasks)
	}
	if pausing.GetOperation().Committed() {
		return s.stoppedFor(pausing, tasks)
	}
	for _, t := range tasks {
		if node := s.returnedNode(t); node != nil {
			// The wait may be older than the outage, as on a node that was being drained.
			since := later(t.Wait.Since, node.LastOutage.GetBeganAt())
			return s.starting(fmt.Sprintf("node %q has just come back", node.Name), since)
		}
	}
	latest := state.Latest(tasks)
	switch {
	case state.Wanted(latest):
		return s.starting(describeStart(latest, tasks), outSince(tasks))
	case state.Live(latest):
		return s.starting(describeStop(latest), latest.StopSince)
	}
	if why := status.WhyNotRestarted(s.row, slot, tasks); why != "" {
		return fact{because(api.CauseTaskFailing, why), cmp.Or(latest.FailingSince, latest.Status.StateSince)}
	}
	return s.whyNoTask()
}

// describeStart says why the latest of a slot's tasks isn't ready yet. The task before it may explain that better.
func describeStart(latest *api.Task, tasks []*api.Task) string {
	earlier := tasks[:slices.Index(tasks, latest)]
	previous := state.Latest(earlier)
	// The task that stops needn't be the previous one: that may be of a superseded release, and have never started.
	stopping := slices.IndexFunc(earlier, func(t *api.Task) bool { return state.Live(t) && !state.Wanted(t) })
	hasCrashed := previous.GetStatus().GetState() == api.TaskState_TASK_STATE_FAILED
	switch {
	case latest.Wait != nil:
		return status.Reason(latest)
	case latest.Hold && stopping >= 0:
		return describeStop(earlier[stopping])
	// The first crash after a time of health isn't counted in Failures, so faultOf doesn't report it.
	case hasCrashed && previous.Version == latest.Version:
		return api.Failure(previous, latest.SlotId+" is restarting: "+status.Reason(latest))
	}
	return status.Reason(latest)
}

func describeStop(old *api.Task) string {
	return fmt.Sprintf("waiting for the old task %s to stop", old.Id)
}

// whyNoTask returns why a task has yet to be created. No row says since when it has been wanted: the stack may have
// been stopped, or the service asleep, until a moment ago.
func (s service) whyNoTask() fact {
	r := s.view.Rollout(s.row.RolloutId)
	if r == nil || s.row.StableSpec != nil {
		return s.starting("creating tasks", nil)
	}
	// A new service only gets its tasks after the first steps of its rollout, such as a migration.
	if r.Outcome == api.OutcomeFailed || state.Halted(r) {
		return fact{cause: endOf(r, api.CauseRelease).cause}
	}
	if op := openOp(r); op.GetKind() == api.OpRun {
		if why := s.obstacleOfJob(op.Text); why.cause != nil {
			return why
		}
	}
	return s.starting(cmp.Or(s.status.Reason, "creating tasks"), nil)
}

// sinceLastServed moves the start of a slot's fault to when the slot stopped serving. A replacement may have been
// waiting or failing for hours while the old task served.
func (s service) sinceLastServed(why fact, tasks []*api.Task) fact {
	latest := state.Latest(tasks)
	for _, t := range tasks {
		isOfCrashLoop := t.Version == latest.GetVersion() && latest.GetFailures() > 1
		if why.since != nil && !isOfCrashLoop {
			why.since = later(why.since, s.servedUntil(t))
		}
		// This task served beside its replacement until it had a fault of its own, or was stopped.
		isFormerServer := t != latest && state.Live(t) && t.Status.GetReadySince() != nil
		if why.since != nil && isFormerServer {
			why.since = later(why.since, earlier(s.faultOf(t, tasks).since, t.StopSince))
		}
		// This task served until its node went down, and hasn't been reported on since that has returned.
		if node := s.returnedNode(t); why.since != nil && node != nil && t.Status.GetReadySince() != nil {
			why.since = later(why.since, node.LastOutage.GetBeganAt())
		}
	}
	return why
}

// servedUntil returns when a task that has ended stopped serving. It returns nil if the task is live or has never
// served, or if that time is unknown.
func (s service) servedUntil(t *api.Task) *timestamppb.Timestamp {
	if t.Status.GetState() == api.TaskState_TASK_STATE_LOST {
		// It may have been given up long after its node failed. Its status no longer says whether it was ready.
		failedAt := s.lastFailureOfNode(t.NodeId)
		if failedAt == nil || t.Status.StartedAt == nil {
			return nil
		}
		return earlier(failedAt, t.Status.StateSince)
	}
	if state.Live(t) || t.Status.GetReadySince() == nil {
		return nil
	}
	return t.Status.StateSince
}

// lastFailureOfNode returns when the node with an id last went down, or was removed while it was up. It may be nil.
func (s service) lastFailureOfNode(id string) *timestamppb.Timestamp {
	if gone := s.view.RemovedNode(id); gone != nil {
		return cmp.Or(gone.DownSince, gone.At)
	}
	return s.view.Node(id).GetLastOutage().GetBeganAt()
}

// outSince returns since when a slot has been waiting for its latest task: that was created, and the others have ended.
func outSince(tasks []*api.Task) *timestamppb.Timestamp {
	since := state.Latest(tasks).GetCreatedAt()
	for _, t := range tasks {
		since = later(since, t.StopSince)
	}
	return since
}

// starting returns that a slot doesn't serve yet, and that nothing has gone wrong.
func (s service) starting(text string, since *timestamppb.Timestamp) fact {
	if s.isNew {
		return fact{because(api.CauseFirstStart, text), since}
	}
	return fact{because(api.CauseStarting, text), since}
}

// pausingRow returns a row whose operation in progress pauses the service, or nil.
func (s service) pausingRow() *api.Volume {
	for _, row := range s.view.BusyVolumes() {
		if slices.Contains(row.Operation.Pauses, s.row.Id) {
			return row
		}
	}
	return nil
}

// stoppedFor returns that a slot with some tasks doesn't serve because of a row's operation.
func (s service) stoppedFor(row *api.Volume, tasks []*api.Task) fact {
	return fact{s.operationCause(row, tasks), cmp.Or(row.Operation.StoppedAt, row.Operation.StartedAt)}
}

// operationCause says who waits for whom: a row's operation for one of the tasks that it stops, or else the reverse.
func (s service) operationCause(row *api.Volume, affected []*api.Task) *api.VerdictCause {
	op := row.Operation
	isStopping := func(t *api.Task) bool { return !state.Wanted(t) && s.view.IsStoppable(t) }
	if i := slices.IndexFunc(affected, isStopping); i >= 0 && op.Step == api.VolumeStop {
		return because(api.CauseOperation, fmt.Sprintf("the %s of volume %q is waiting for %s to stop",
			volumeop.Of(op).Noun, row.Id, affected[i].SlotId))
	}
	return because(api.CauseOperation, phrase.Text(phrase.AwaitsCommit(op.Kind, row.Id)))
}

func earlier(a, b *timestamppb.Timestamp) *timestamppb.Timestamp {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	if b.AsTime().Before(a.AsTime()) {
		return b
	}
	return a
}

func later(a, b *timestamppb.Timestamp) *timestamppb.Timestamp {
	if a == nil || b.AsTime().After(a.AsTime()) {
		return b
	}
	return a
}
