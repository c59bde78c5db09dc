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
		if len(op.Slots) == 0 && !s.isScaledToZero() {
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
	if s.isSurgeLeftOut(op) {
		s.moveSurge(op)
		return time.Time{}
	}
	// Only a wait that stays open has to record the stops, but they count for this verdict already.
	hasNotedStops := s.noteStops(op)
	batch := s.examine(op)
	// Slots of earlier batches may have begun to crash. That check reads all slots, so it is left to the wait's end.
	if len(batch.waiting) == 0 {
		s.addCrashLoops(batch.failed)
		s.addLostNodes(batch.failed)
	}
	tooManyFailed := len(batch.failed) > max(int(op.MaxFailed), 0)
	isWaiting := len(batch.waiting) > 0
	if !tooManyFailed && s.watchesRequests(op) {
		hasPassed, nextCount := s.watchBatch(op, isWaiting)
		if s.out.End != nil {
			return time.Time{} // the new version fails requests
		}
		isWaiting = !hasPassed
		batch.wake = span.Earlier(batch.wake, nextCount)
	}
	if isWaiting && !tooManyFailed {
		if hasNotedStops {
			s.out.Update = op
		}
		return batch.wake
	}
	op.Ok, op.EndedAt = !tooManyFailed, timestamppb.New(s.now)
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
	failuresSince := s.failureWindows(op)
	waitsSince := s.waitsSince(op)
	for _, id := range op.Slots {
		health := s.examineSlot(op, id, failuresSince[id], waitsSince)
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
