package rollout

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/spec/hours"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
	"orch/internal/span"
)

// World is what a rollout depends on beside the state.
type World struct {
	Strategy Strategy
	Prober   Prober
}

// Step returns the next change of r, or nil if there is nothing to do until wake (zero: until
// something changes).
func Step(v state.View, r *api.Rollout, w World, now time.Time) (advance *api.RolloutAdvance, wake time.Time) {
	svc := v.Service(r.ServiceId)
	if r.Outcome != "" || svc == nil || svc.Removed || svc.RolloutId != r.Id ||
		v.Stack(svc.Stack).GetStopped() || held(v, r) {
		return nil, time.Time{}
	}
	s := &step{
		view: v, r: r, svc: svc, world: w, now: now,
		out: &api.RolloutAdvance{Id: r.Id, Generation: r.Generation, Seq: uint64(len(r.Journal))},
	}
	// Most events come while a batch is awaited, which takes no other slots.
	if kind := s.open().GetKind(); kind != api.OpWaitHealthy && kind != api.OpPause && kind != api.OpWaitSignal {
		s.load()
	}
	if r.Deadline != nil && !now.Before(r.Deadline.AsTime()) {
		s.expire()
		return s.out, time.Time{}
	}
	if s.loseVolumeSnapshot() {
		return s.out, time.Time{}
	}
	if open := s.open(); open != nil {
		wake := s.evaluate(open)
		switch {
		case s.out.Update != nil || s.out.Run != nil || len(s.out.Slots) > 0: // the next op depends on these changes
			return s.out, time.Time{}
		case s.out.End == nil:
			return nil, s.sooner(wake)
		}
		s.countFailures(s.out.End)
	}
	s.load()
	op, err := s.next(s.journal())
	switch {
	case errors.Is(err, ErrPending), err == nil && s.awaitsData(op):
		return nil, s.sooner(time.Time{})
	case err == nil && len(r.Journal) >= MaxOps && !state.IsGoingBack(r):
		s.out.Outcome, s.out.ReasonPhrase = api.OutcomeNeedsOperator, phrase.TooManyOps(MaxOps)
	case err != nil:
		s.out.Outcome, s.out.ReasonPhrase = api.OutcomeNeedsOperator, phrase.Quote(firstLine(err.Error()))
	default:
		s.begin(op)
	}
	return s.out, time.Time{}
}

// sooner returns wake, or the rollout's deadline if that is earlier.
func (s *step) sooner(wake time.Time) time.Time {
	if s.r.Deadline == nil {
		return wake
	}
	return span.Earlier(wake, s.r.Deadline.AsTime())
}

// firstLine returns the first line of an error, as the rest doesn't fit into a table.
func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// held reports whether other services of the release have to come first.
func held(v state.View, r *api.Rollout) bool {
	if len(r.Journal) > 0 || r.Kept {
		return false
	}
	stack, name := spec.SplitServiceID(r.ServiceId)
	step := state.Step(v.Release(stack, r.Release), name)
	return step != nil && step.State != api.StepBegun && r.Phase == api.PhaseForward &&
		!(r.Plain && step.State == api.StepRestoring)
}

type step struct {
	view   state.View
	r      *api.Rollout
	svc    *api.Service
	world  World
	slots  []*api.Slot // the service's, in order
	surge  []*api.Slot // slots of this rollout's surges
	loaded bool        // slots and surge are set
	now    time.Time
	hours  map[string]*hours.Hours // of ops, by their text; nil: they are invalid
	out    *api.RolloutAdvance
}

func (s *step) load() {
	if s.loaded {
		return
	}
	s.loaded = true
	for _, slot := range s.view.SlotsOf(s.svc.Id) {
		switch {
		case slot.Removed:
		case slot.Group != "" && !s.mine(slot): // of an earlier rollout; reconcile removes it
		case slot.Group != "":
			s.surge = append(s.surge, slot)
		default:
			s.slots = append(s.slots, slot)
		}
	}
	state.SortSlots(s.slots)
	state.SortSlots(s.surge)
}

func (s *step) open() *api.Op {
	if n := len(s.r.Journal); n > 0 && s.r.Journal[n-1].EndedAt == nil {
		return s.r.Journal[n-1]
	}
	return nil
}

// journal returns the journal as it will be once the open op has ended.
func (s *step) journal() []*api.Op {
	j := s.r.Journal
	if s.out.End != nil {
		j = append(slices.Clone(j[:len(j)-1]), s.out.End)
	}
	return j
}

// target returns the version that the rollout is bringing slots to.
func (s *step) target() string {
	if s.r.Phase == api.PhaseRollback {
		return s.r.FromVersion
	}
	return s.r.ToVersion
}

func (s *step) targetSpec() *api.ServiceSpec {
	if s.r.Phase == api.PhaseRollback {
		return s.r.From
	}
	return s.r.To
}

// remaining returns the slots that don't have the target version yet.
func (s *step) remaining() []*api.Slot {
	return slices.DeleteFunc(slices.Clone(s.slots), func(slot *api.Slot) bool { return slot.Version == s.target() })
}

// mark returns the id that slots and tasks keep of the rollout which set their version. It changes
// when the rollout restarts, so that older failures don't count.
func (s *step) mark() string {
	if s.r.Generation == 0 {
		return s.r.Id
	}
	return fmt.Sprintf("%s/%d", s.r.Id, s.r.Generation)
}

// mine reports whether this rollout set a slot's version.
func (s *step) mine(slot *api.Slot) bool {
	return slot.RolloutId == s.r.Id || strings.HasPrefix(slot.RolloutId, s.r.Id+"/")
}

// next returns the op that comes after the journal.
func (s *step) next(journal []*api.Op) (*api.Op, error) {
	switch {
	case state.IsGoingBack(s.r):
		return s.rollback(journal), nil
	case len(journal) == 0:
		return &api.Op{Kind: api.OpBegin, Engine: true}, nil
	}
	if len(journal) == 1 {
		if op := volumesnapshot.Op(s.view, s.r, IsPlain(s.r.Policy)); op != nil {
			return op, nil
		}
	}
	if op := s.jobs(journal, s.r.Policy.GetBefore()); op != nil {
		return op, nil
	}
	if op := s.awaitTakeover(journal); op != nil {
		return op, nil
	}
	var op *api.Op
	var err error
	if s.r.From == nil {
		op = s.first(journal)
	} else if len(strategyOps(journal)) == 1 && len(s.slots) == 0 {
		op = &api.Op{Kind: api.OpSucceed} // there is nothing to replace
	} else {
		op, err = s.world.Strategy.Next(Question{
			Rollout: s.r, Journal: strategyOps(journal),
			Bundle: s.view.Bundle(s.r.BundleHash), ParamsJson: s.r.ParamsJson,
		})
	}
	if err == nil && op.Kind == api.OpSucceed {
		return s.finish(journal, op), nil
	}
	return op, err
}

// IsPlain reports whether the strategy of a policy is known to do nothing but replace slots in the policy's order.
func IsPlain(p *api.RolloutPolicy) bool {
	return cmp.Or(p.GetStrategy(), Library) == Library && p.GetParamsJson() == ""
}

// strategyOps returns the ops that the strategy knows: its own, and the first.
func strategyOps(journal []*api.Op) []*api.Op {
	own := append(make([]*api.Op, 0, len(journal)), journal[0])
	for _, op := range journal[1:] {
		if !op.Engine {
			own = append(own, op)
		}
	}
	return own
}

// countFailures records the slots that failed, each once.
func (s *step) countFailures(op *api.Op) {
	all := slices.Clone(s.r.FailedTasks)
	for _, slot := range op.Failed {
		if !slices.Contains(all, slot) {
			all = append(all, slot)
		}
	}
	s.out.FailedTasks = all
}

// expire fails a rollout whose deadline has passed.
func (s *step) expire() {
	why := fmt.Sprintf("it took longer than its deadline (%s)", s.r.Deadline.AsTime().UTC().Format(time.RFC3339))
	if what, _, _ := Waits(s.view, s.r, s.now); what != "" && s.open() != nil {
		why += ": " + what
	}
	s.abort(why)
}

// abort fails a rollout, with the op that is open.
func (s *step) abort(why string) {
	if open := s.open(); open != nil {
		open = proto.CloneOf(open)
		s.end(open, false)
		open.Reason, open.ReasonPhrase = why, nil
		s.out.End = open
	}
	s.begin(&api.Op{Kind: api.OpFail, Policy: s.onFailure(), Reason: why, Engine: true})
}

// onFailure returns the policy for failures of the engine's own ops.
func (s *step) onFailure() string {
	if p := s.r.Policy.GetOnFailure(); p != "" && p != "continue" {
		return p
	}
	return "rollback"
}

// begin appends op to the journal, with the change that it makes. Ops that don't wait end at once.
func (s *step) begin(op *api.Op) {
	op = proto.CloneOf(op)
	op.Seq = s.out.Seq
	op.BegunAt = timestamppb.New(s.now)
	if _, err := hours.Parse(op.During); op.During != "" && err != nil {
		s.refuse(op, err.Error())
		s.out.Begin = op
		return
	}
	switch op.Kind {
	case api.OpRun, api.OpCheck, api.OpSnapshot:
	case api.OpBegin:
		if cause := s.rollbackCause(); !phrase.Same(cause, phrase.ReasonOf(s.r)) { // a failed rollback was resumed
			s.out.ReasonPhrase = cause
		}
	case api.OpReplace:
		s.replace(op)
	case api.OpSurge:
		s.grow(op)
	case api.OpAdopt:
		s.adopt(op)
	case api.OpDrop:
		s.drop(op)
	case api.OpHolders:
		s.findHolders(op)
	case api.OpWaitHealthy:
		if op.Group != "" {
			op.Slots = append(op.Slots, ids(s.groupOf(op.Group))...)
			if len(op.Slots) == 0 {
				s.refuse(op, fmt.Sprintf("no surge %q", op.Group))
				break
			}
		}
		op.Deadline = timestamppb.New(s.limit(op, nil, s.now))
	case api.OpPause, api.OpWatch:
		op.Deadline = timestamppb.New(s.due(op, s.now))
	case api.OpAnalyze:
		op.Deadline = timestamppb.New(s.now.Add(time.Duration(max(op.Count, 1)-1) * op.Interval.AsDuration()))
	case api.OpWaitSignal:
		if op.Timeout != nil {
			op.Deadline = timestamppb.New(s.now.Add(op.Timeout.AsDuration()))
		}
	case api.OpEvent, api.OpTraffic:
		s.end(op, true)
	case api.OpSucceed:
		s.end(op, true)
		s.out.Outcome = api.OutcomeSucceeded
		if s.r.Phase == api.PhaseRollback {
			s.out.Outcome = api.OutcomeRolledBack
		}
	case api.OpFail:
		s.end(op, true)
		s.fail(op)
	default:
		s.out.Outcome = api.OutcomeNeedsOperator
		s.out.ReasonPhrase = phrase.UnknownOp(op.Kind)
		return
	}
	s.out.Begin = op
}

func (s *step) end(op *api.Op, ok bool) {
	op.Ok, op.EndedAt = ok, timestamppb.New(s.now)
}

// refuse ends an op that can't be carried out.
func (s *step) refuse(op *api.Op, why string) {
	s.end(op, false)
	op.Reason = why
}

// fail ends the rollout, or starts its rollback, as the policy of a failed op says.
func (s *step) fail(op *api.Op) {
	s.out.ReasonPhrase = phrase.ReasonOf(op)
	switch {
	case s.r.Phase == api.PhaseRollback && s.hasFallback():
		why := phrase.OldVersionFailed(phrase.ReasonOf(op))
		s.out.Keep, s.out.ReasonPhrase = true, phrase.ServiceKept(s.svc.Name, why, s.rollbackCause())
	case s.r.Phase == api.PhaseRollback, s.r.Kept:
		s.out.Outcome = api.OutcomePaused
		if op.Policy == api.OnFailureRollback { // it can't be rolled back any further
			s.out.Outcome = api.OutcomeFailed
		}
		// The old version may be failing on the new data.
		failure := volumesnapshot.Explain(s.view, s.view.Release(s.svc.Stack, s.r.Release),
			phrase.RollbackFailed(phrase.ReasonOf(op)))
		s.out.ReasonPhrase = phrase.WithRollbackCause(failure, s.rollbackCause())
	case op.Policy == api.OnFailureContinue || s.r.From == nil:
		s.out.Outcome = api.OutcomeFailed
	case op.Policy == api.OnFailureRollback && s.r.FromVersion != s.r.ToVersion:
		s.out.Phase = api.PhaseRollback
	default:
		s.out.Outcome = api.OutcomePaused
	}
}

// task returns the slot's newest task of a version that is live and not being stopped, or nil.
func (s *step) task(slot, version string) *api.Task {
	var newest *api.Task
	for _, t := range s.view.TasksIn(slot) {
		if t.Version == version && state.Wanted(t) && (newest == nil || t.Attempt > newest.Attempt) {
			newest = t
		}
	}
	return newest
}

func (s *step) serves(slot *api.Slot, version string) bool {
	return ready(s.task(slot.Id, version))
}

// ready reports whether a task serves and is reachable. A node that has been down for less than
// reschedule_after doesn't count as unreachable yet, so that it interrupts no rollout.
func ready(t *api.Task) bool { return state.Serving(t) && !t.Unreachable }
