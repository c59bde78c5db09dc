package rollout

import (
	"errors"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/spec/hours"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// One Step evaluates the open op, which is the last op of the journal if that hasn't ended (evaluate.go). Once no op is
// open, it chooses the next op (next.go) and begins it (begin.go). For example, the journal of an update of two
// replicas is: begin, replace web.1, wait_healthy web.1, replace web.2, wait_healthy web.2, succeed. Ops only change
// slots; package reconcile starts and stops the tasks.

// World is what a rollout depends on beside the state.
type World struct {
	Strategy Strategy
	Prober   Prober
	// IsObserved reports whether Prober knows the requests and the memory of a service's tasks. It may be nil: in a
	// plan, no request fails and memory never runs out, so nothing has to be asked.
	IsObserved func(service string) bool
}

// Step returns the next change of r, or nil if there is nothing to do until wake (zero: until
// something changes).
func Step(v state.View, r *api.Rollout, w World, now time.Time) (advance *api.RolloutAdvance, wake time.Time) {
	svc := v.Service(r.ServiceId)
	if !mayAdvance(v, r, svc) {
		return nil, time.Time{}
	}
	// Apply ignores the change unless the rollout still has this generation, and its journal this length.
	s := &step{
		view: v, rollout: r, svc: svc, world: w, now: now,
		out: &api.RolloutAdvance{Id: r.Id, Generation: r.Generation, Seq: uint64(len(r.Journal))},
	}
	if r.Deadline != nil && !now.Before(r.Deadline.AsTime()) {
		s.expire()
		return s.out, time.Time{}
	}
	if s.abortIfSnapshotFailed() || s.abortIfFileIsWritten() {
		return s.out, time.Time{}
	}
	if open := s.openOp(); open != nil {
		wake = s.evaluate(open)
		if s.hasChangesToCommit() {
			return s.out, time.Time{} // the next op depends on these changes, so they are committed first
		}
		if s.out.End == nil { // the op stays open
			return nil, s.wakeByDeadline(wake)
		}
		s.countFailures(s.out.End)
	}
	return s.beginNextOp()
}

// hasChangesToCommit reports whether evaluating the open op has done more than end it: it has taken a sample or noted a
// stop (Update), started a job (Run), or resized a surge (Slots). Only a surge may also have ended. Step needn't count
// its failures, because only wait_healthy has failed slots.
func (s *step) hasChangesToCommit() bool {
	return s.out.Update != nil || s.out.Run != nil || len(s.out.Slots) > 0
}

// mayAdvance reports whether r is the rollout in progress of its service, and nothing holds it. svc may be nil.
func mayAdvance(v state.View, r *api.Rollout, svc *api.Service) bool {
	if svc == nil || svc.Removed {
		return false
	}
	if r.Outcome != "" || svc.RolloutId != r.Id {
		return false
	}
	return !v.Stack(svc.Stack).GetStopped() && !AwaitsItsTurn(v, r)
}

// beginNextOp completes a Step once no op is open. If the next op can't begin yet, it returns no change at all, so the
// end of one op is committed together with the start of the next.
func (s *step) beginNextOp() (advance *api.RolloutAdvance, wake time.Time) {
	op, err := s.next(s.journal())
	switch {
	case errors.Is(err, ErrPending): // the strategy runs in the background, and its answer causes another Step
		return nil, s.wakeByDeadline(time.Time{})
	case err != nil:
		s.stopForOperator(phrase.Quote(firstLine(err.Error())))
	// A rollback doesn't succeed while its volumes are still returning to their snapshots.
	case s.awaitsData(op):
		return nil, s.wakeByDeadline(time.Time{})
	// The limit stops a strategy that never ends. It must still be possible to roll such a rollout back.
	case len(s.rollout.Journal) >= MaxOps && !state.IsGoingBack(s.rollout):
		s.stopForOperator(phrase.TooManyOps(MaxOps))
	default:
		s.begin(op)
	}
	return s.out, time.Time{}
}

func (s *step) stopForOperator(why *api.Phrase) {
	s.out.Outcome = api.OutcomeNeedsOperator
	s.out.ReasonPhrase = why
}

// wakeByDeadline returns wake, or the rollout's deadline if that is earlier.
func (s *step) wakeByDeadline(wake time.Time) time.Time {
	if s.rollout.Deadline == nil {
		return wake
	}
	return span.Earlier(wake, s.rollout.Deadline.AsTime())
}

// firstLine returns the first line of an error, as the rest doesn't fit into a table.
func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// AwaitsItsTurn reports whether other services of the release have to come first.
func AwaitsItsTurn(v state.View, r *api.Rollout) bool {
	// A rollout that has begun, or returns from a failed rollback, has had its turn.
	if len(r.Journal) > 0 || hasAbandonedRollback(r) {
		return false
	}
	stack, name := spec.SplitServiceID(r.ServiceId)
	step := state.Step(v.Release(stack, r.Release), name)
	// Turns only apply on the way forward. Apply ends a rollout at once if it is turned around before its first op.
	if step == nil || r.Phase != api.PhaseForward {
		return false
	}
	// When a release is undone, Apply turns its rollouts around, except for reverts (see undoStep in package state).
	// The release waits for those to end, so one that hasn't begun must begin now.
	isRestoring := IsRevert(r) && step.State == api.StepRestoring
	return step.State != api.StepBegun && !isRestoring
}

// step is the working set of one call of Step.
type step struct {
	view     state.View
	rollout  *api.Rollout
	svc      *api.Service
	world    World
	loaded   *slotLists  // the cache of lists
	attended *attendance // the cache of attendance
	admitted *time.Time  // the cache of admittedAt
	now      time.Time
	hours    map[string]*hours.Hours // a cache of parsed hours, by Op.During; nil for invalid ones
	out      *api.RolloutAdvance     // the change that Step returns
}

func (s *step) isObserved() bool { return s.world.IsObserved != nil && s.world.IsObserved(s.svc.Id) }

func (s *step) openOp() *api.Op {
	if n := len(s.rollout.Journal); n > 0 && s.rollout.Journal[n-1].EndedAt == nil {
		return s.rollout.Journal[n-1]
	}
	return nil
}

// journal returns the journal as it will be once the open op has ended.
func (s *step) journal() []*api.Op {
	j := s.rollout.Journal
	if s.out.End != nil {
		j = append(slices.Clone(j[:len(j)-1]), s.out.End)
	}
	return j
}
