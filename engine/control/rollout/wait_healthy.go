package rollout

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// beginWaitHealthy resolves the surge that a wait names, if any, and sets the wait's deadline.
func (s *step) beginWaitHealthy(op *api.Op) {
	if op.Group != "" {
		op.Slots = append(op.Slots, ids(s.groupOf(op.Group))...)
		if len(op.Slots) == 0 {
			s.refuse(op, fmt.Sprintf("no surge %q", op.Group))
			return
		}
	}
	// This deadline doesn't end the wait: each slot has its own, which may be later (see examineUnready).
	op.Deadline = timestamppb.New(s.readyDeadline(op, nil, s.now))
}

// evaluateWaitHealthy ends a wait once each of its slots has served the target version for the op's duration or has
// failed. It ends it early if too many have failed.
func (s *step) evaluateWaitHealthy(op *api.Op) (wake time.Time) {
	batch := s.examine(op)
	// Slots of earlier batches may have begun to crash. That check reads all slots, so it is left to the wait's end.
	if len(batch.waiting) == 0 {
		s.addCrashLoops(batch.failed)
	}
	tooManyFailed := len(batch.failed) > max(int(op.MaxFailed), 0)
	if len(batch.waiting) > 0 && !tooManyFailed {
		return batch.wake
	}
	s.end(op, !tooManyFailed)
	// Failures within max_failed are recorded too, so that the strategy can count them.
	if len(batch.failed) > 0 {
		op.Failed = slices.AppendSeq(op.Failed, maps.Keys(batch.failed))
		slices.Sort(op.Failed)
		op.Reason = describeFailures(batch.failed)
		op.FailedTask = s.failedTask(op.Failed[0])
	}
	s.out.End = op
	return time.Time{}
}

// batchHealth says which slots of a wait aren't healthy.
type batchHealth struct {
	failed  map[string]string // why, by slot id
	waiting map[string]string // why, by slot id; "" for a slot that only has to stay ready for longer
	wake    time.Time         // when that may change without an event; zero: never
}

// examine judges each slot of a wait.
func (s *step) examine(op *api.Op) batchHealth {
	batch := batchHealth{failed: map[string]string{}, waiting: map[string]string{}}
	startedAt := s.unawaitedStarts(op)
	othersSince := s.failuresCountSince(op)
	waitsSince := s.waitsSince(op)
	for _, id := range op.Slots {
		failuresSince, isFirstWait := startedAt[id]
		if !isFirstWait {
			failuresSince = othersSince
		}
		health := s.examineSlot(op, id, failuresSince, waitsSince)
		switch health.verdict {
		case slotDone:
			continue
		case slotFailed:
			batch.failed[id] = health.why
		case slotWaiting:
			batch.waiting[id] = health.why
			batch.wake = span.Earlier(batch.wake, health.until)
		}
	}
	return batch
}

// unawaitedStarts returns when the slots of a wait were replaced or added, by id, unless another wait has covered them
// since. Their failures count from then on: after "replace A, pause, replace B", a wait for both must see that A has
// failed during the pause.
func (s *step) unawaitedStarts(op *api.Op) map[string]time.Time {
	if IsConfirmation(op) { // it has its own period
		return nil
	}
	startedAt := map[string]time.Time{}
	searching := map[string]bool{}
	for _, id := range op.Slots {
		searching[id] = true
	}
	for _, earlier := range slices.Backward(s.rollout.Journal) {
		if earlier.Seq >= op.Seq {
			continue
		}
		// The ops before the beginning of a rollback were about another version.
		if len(searching) == 0 || earlier.Kind == api.OpBegin {
			break
		}
		for _, id := range earlier.Slots {
			if !searching[id] {
				continue
			}
			switch earlier.Kind {
			case api.OpReplace:
				startedAt[id] = earlier.BegunAt.AsTime()
				delete(searching, id)
			case api.OpSurge: // a surge that grows also lists its older slots, so the search goes on
				startedAt[id] = earlier.BegunAt.AsTime()
			case api.OpWaitHealthy, api.OpDrop: // what happened before was judged, or belongs to a dropped slot
				delete(searching, id)
			default: // starts and awaits no task of a slot
			}
		}
	}
	return startedAt
}

// failuresCountSince returns since when failures count for the slots that unawaitedStarts omits: since the last op that
// has replaced or added any slots. So a failure that an earlier batch has tolerated doesn't count again.
func (s *step) failuresCountSince(op *api.Op) time.Time {
	if IsConfirmation(op) { // it covers the tasks that haven't run for its duration yet
		return op.BegunAt.AsTime().Add(-op.Duration.AsDuration())
	}
	for _, earlier := range slices.Backward(s.rollout.Journal) {
		startedTasks := earlier.Kind == api.OpReplace || earlier.Kind == api.OpSurge
		if startedTasks && earlier.Seq < op.Seq {
			return earlier.BegunAt.AsTime()
		}
	}
	return op.BegunAt.AsTime()
}

// waitsSince returns the earliest time from which the timeouts of a wait's slots run. That is the start of the op,
// except in an operator's rollback, whose failure would bring the bad version back. There the timeouts start again when
// a slot's node changes its status, and whenever a task becomes ready, since tasks without room take turns.
func (s *step) waitsSince(op *api.Op) time.Time {
	since := op.BegunAt.AsTime()
	if !s.rollout.Plain {
		return since
	}
	for _, id := range op.Slots {
		for _, t := range s.view.TasksIn(id) {
			since = span.Later(since, s.view.Node(t.NodeId).GetStatusSince().AsTime())
			if t.Version == s.target() && state.IsServingReachable(t) {
				since = span.Later(since, state.ReadySince(t, s.now))
			}
		}
	}
	return since
}

// failedTask returns the id of the rollout's last task in a slot that has ended, or else of the one that still runs.
// Tasks that never started don't count, as they have no log.
func (s *step) failedTask(slot string) string {
	started := filter(s.view.TasksIn(slot), func(t *api.Task) bool {
		return s.hasCreated(t) && t.Status.GetStartedAt() != nil
	})
	ended := filter(started, func(t *api.Task) bool { return !state.Live(t) })
	if last := state.Latest(ended); last != nil {
		return last.Id
	}
	return state.Latest(started).GetId()
}

// describeFailures joins the reasons of the first three failed slots.
func describeFailures(failed map[string]string) string {
	var all []string
	for slot, why := range failed {
		all = append(all, Short(slot)+" "+why)
	}
	slices.Sort(all)
	if n := len(all); n > 3 {
		all = append(all[:3], fmt.Sprintf("and %d more", n-3))
	}
	return strings.Join(all, "; ")
}

// hasCreated reports whether the current generation of the rollout has created a task.
func (s *step) hasCreated(t *api.Task) bool {
	return t.Version == s.target() && t.RolloutId == s.generationID()
}
