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

// One Step evaluates the open op, which is the last op of the journal if that hasn't ended (evaluate.go). Once no op is
// open, it chooses the next op (next) and begins it (begin). For example, the journal of an update of two replicas is:
// begin, replace web.1, wait_healthy web.1, replace web.2, wait_healthy web.2, succeed. Ops only change slots; package
// reconcile starts and stops the tasks. doc.go defines plain, hurried and kept rollouts.

// World is what a rollout depends on beside the state.
type World struct {
	Strategy Strategy
	Prober   Prober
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
	// Most events come while a batch is awaited. Evaluating such an op doesn't need the service's other slots. In that
	// case s.slots and s.surge are empty, and code that needs them after all has to call loadSlots.
	kind := s.openOp().GetKind()
	isOnlyWaiting := kind == api.OpWaitHealthy || kind == api.OpPause || kind == api.OpWaitSignal
	if !isOnlyWaiting {
		s.loadSlots()
	}
	if r.Deadline != nil && !now.Before(r.Deadline.AsTime()) {
		s.expire()
		return s.out, time.Time{}
	}
	if s.abortIfSnapshotFailed() {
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

// hasChangesToCommit reports whether evaluating the open op has done more than end it: it has taken a sample (Update),
// started a job (Run), or resized a surge (Slots). Only a surge may also have ended. Step needn't count its failures,
// because only wait_healthy has failed slots.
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
	return !v.Stack(svc.Stack).GetStopped() && !awaitsItsTurn(v, r)
}

// beginNextOp completes a Step once no op is open. If the next op can't begin yet, it returns no change at all, so the
// end of one op is committed together with the start of the next.
func (s *step) beginNextOp() (advance *api.RolloutAdvance, wake time.Time) {
	s.loadSlots()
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

// awaitsItsTurn reports whether other services of the release have to come first.
func awaitsItsTurn(v state.View, r *api.Rollout) bool {
	// A rollout that has begun, or returns from a failed rollback, has had its turn.
	if len(r.Journal) > 0 || r.Kept {
		return false
	}
	stack, name := spec.SplitServiceID(r.ServiceId)
	step := state.Step(v.Release(stack, r.Release), name)
	// Turns only apply on the way forward. Apply ends a rollout at once if it is turned around before its first op.
	if step == nil || r.Phase != api.PhaseForward {
		return false
	}
	// When a release is undone, Apply turns its rollouts around, except for plain ones (see undoStep in package state).
	// The release waits for those to end, so one that hasn't begun must begin now.
	isRestoring := r.Plain && step.State == api.StepRestoring
	return step.State != api.StepBegun && !isRestoring
}

// step is the working set of one call of Step.
type step struct {
	view    state.View
	rollout *api.Rollout
	svc     *api.Service
	world   World
	slots   []*api.Slot // the service's regular slots, in order
	surge   []*api.Slot // slots of this rollout's surges
	loaded  bool        // slots and surge are set
	now     time.Time
	hours   map[string]*hours.Hours // a cache of parsed hours, by Op.During; nil for invalid ones
	out     *api.RolloutAdvance     // the change that Step returns
}

// loadSlots reads s.slots and s.surge, unless that was done before. It leaves out the surges of earlier rollouts,
// which reconcile removes.
func (s *step) loadSlots() {
	if s.loaded {
		return
	}
	s.loaded = true
	for _, slot := range s.view.SlotsOf(s.svc.Id) {
		role := state.SlotRoleOf(slot)
		if role == state.SlotRegular {
			s.slots = append(s.slots, slot)
		} else if role.InSurge() && s.hasSetVersionOf(slot) {
			s.surge = append(s.surge, slot)
		}
	}
	state.SortSlots(s.slots)
	state.SortSlots(s.surge)
}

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

// target returns the version that the rollout is bringing slots to.
func (s *step) target() string {
	if s.rollout.Phase == api.PhaseRollback {
		return s.rollout.FromVersion
	}
	return s.rollout.ToVersion
}

func (s *step) targetSpec() *api.ServiceSpec {
	if s.rollout.Phase == api.PhaseRollback {
		return s.rollout.From
	}
	return s.rollout.To
}

// remaining returns the slots that don't have the target version yet.
func (s *step) remaining() []*api.Slot {
	return filter(s.slots, func(slot *api.Slot) bool { return slot.Version != s.target() })
}

// generationID returns the id that slots and tasks keep of the rollout which set their version. It changes
// when the rollout restarts, so that older failures don't count.
func (s *step) generationID() string {
	if s.rollout.Generation == 0 {
		return s.rollout.Id
	}
	return fmt.Sprintf("%s/%d", s.rollout.Id, s.rollout.Generation)
}

// hasSetVersionOf reports whether this rollout has set a slot's version, in any of its generations.
func (s *step) hasSetVersionOf(slot *api.Slot) bool {
	return slot.RolloutId == s.rollout.Id || strings.HasPrefix(slot.RolloutId, s.rollout.Id+"/")
}

// next returns the op that comes after the journal. A forward rollout has these parts: the first op, a volume snapshot,
// the jobs that run before it, the ops of the strategy, and those that finish it.
func (s *step) next(journal []*api.Op) (*api.Op, error) {
	switch {
	case state.IsGoingBack(s.rollout):
		return s.rollback(journal), nil
	case len(journal) == 0:
		return &api.Op{Kind: api.OpBegin, Engine: true}, nil
	}
	if len(journal) == 1 { // a snapshot directly follows "begin", so that no job or task has changed the data
		// The snapshot's last pass may only wait for the old task to stop if the strategy does nothing else first.
		if op := volumesnapshot.Op(s.view, s.rollout, OnlyReplacesSlots(s.rollout.Policy)); op != nil {
			return op, nil
		}
	}
	if op := s.nextJob(journal, s.rollout.Policy.GetBefore()); op != nil {
		return op, nil
	}
	// After the strategy has adopted twins, their regular slots have to become healthy before it goes on.
	if op := s.awaitTakeover(journal); op != nil {
		return op, nil
	}
	op, err := s.nextOfStrategy(journal)
	if err != nil {
		return nil, err
	}
	if op.Kind == api.OpSucceed {
		return s.finish(journal, op), nil
	}
	return op, nil
}

// nextOfStrategy returns the strategy's next op. The engine stands in for the strategy if there is nothing to replace.
func (s *step) nextOfStrategy(journal []*api.Op) (*api.Op, error) {
	// The service is new, so there is no version to update from.
	if s.rollout.From == nil {
		return s.nextOfFirstRollout(journal), nil
	}
	known := strategyOps(journal)
	// The strategy has yet to return its first op, and the service has no slots, as with 0 replicas.
	if len(known) == 1 && len(s.slots) == 0 {
		// This takes the place of the strategy's own last op, so it isn't marked as the engine's.
		return &api.Op{Kind: api.OpSucceed}, nil
	}
	return s.world.Strategy.Next(Question{
		Rollout: s.rollout, Journal: known,
		Bundle: s.view.Bundle(s.rollout.BundleHash), ParamsJson: s.rollout.ParamsJson,
	})
}

// OnlyReplacesSlots reports whether the strategy of a policy is known to do nothing but replace slots in the policy's
// order.
func OnlyReplacesSlots(p *api.RolloutPolicy) bool {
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
		// These change nothing when they begin: evaluate carries them out.
	case api.OpBegin:
		// A rollback starts with its own "begin". When a failed rollback is resumed, its own failure is dropped from
		// the reason, and only its cause remains. Any other reason is left as it is.
		if cause := s.rollbackCause(); !phrase.Same(cause, phrase.ReasonOf(s.rollout)) {
			s.out.ReasonPhrase = cause
		}
	case api.OpReplace:
		s.replace(op)
	case api.OpSurge:
		s.resizeSurge(op)
	case api.OpAdopt:
		s.adopt(op)
	case api.OpDrop:
		s.drop(op)
	case api.OpHolders:
		s.findHolders(op)
	case api.OpWaitHealthy:
		s.beginWaitHealthy(op)
	case api.OpPause, api.OpWatch:
		op.Deadline = timestamppb.New(s.endOfDuration(op, s.now))
	case api.OpAnalyze:
		intervals := max(op.Count, 1) - 1 // the first sample is taken at once
		op.Deadline = timestamppb.New(s.now.Add(time.Duration(intervals) * op.Interval.AsDuration()))
	case api.OpWaitSignal:
		if op.Timeout != nil {
			op.Deadline = timestamppb.New(s.now.Add(op.Timeout.AsDuration()))
		}
	// These take effect by being in the journal, from which events and the split of the traffic are derived.
	case api.OpEvent, api.OpTraffic:
		s.end(op, true)
	case api.OpSucceed:
		s.end(op, true)
		s.out.Outcome = api.OutcomeSucceeded
		if s.rollout.Phase == api.PhaseRollback {
			s.out.Outcome = api.OutcomeRolledBack
		}
	// Ok only says that the op itself was carried out.
	case api.OpFail:
		s.end(op, true)
		s.fail(op)
	default:
		s.stopForOperator(phrase.UnknownOp(op.Kind))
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
