package state

import (
	"cmp"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// How Apply records the progress of a rollout. Package engine/control/rollout decides on it, and operators' signals are
// in rollout_signal.go.
//
// A release creates a rollout with an empty journal, and the service keeps its spec. With the first op, the service
// gets the spec To (beginRollout). Each advance then ends the open op, begins the next one, or sets the outcome. If the
// rollout fails, it turns around (rollBack): the service gets the spec From, and further ops in the same journal
// replace the new tasks.
//
// An advance names the generation and the length of the journal that it was planned for. So whatever turns a rollout
// around or shortens its journal raises the generation, which voids the advances that are still on their way.

// RolloutNumber returns the number in a rollout's id, such as 2 for "shop/web~2", or 0 if it has none.
func RolloutNumber(id string) int {
	_, digits, _ := strings.CutLast(id, "~")
	number := 0
	for _, c := range digits {
		if c >= '0' && c <= '9' {
			number = number*10 + int(c-'0')
		}
	}
	return number
}

// isUnfinished reports whether a rollout is in progress or can be resumed. It is false for nil.
func isUnfinished(r *api.Rollout) bool { return r != nil && (r.Outcome == "" || Halted(r)) }

// isHeadingForward reports whether a rollout, which may be nil, is unfinished and isn't being rolled back.
func isHeadingForward(r *api.Rollout) bool { return isUnfinished(r) && r.Phase != api.PhaseRollback }

// isStalled reports whether a rollout, which may be nil, is halted or has failed.
func isStalled(r *api.Rollout) bool { return Halted(r) || r.GetOutcome() == api.OutcomeFailed }

// hasBegun reports whether a rollout has started its first op, which gives the service its version.
func hasBegun(r *api.Rollout) bool { return len(r.Journal) > 0 }

// openOp returns the op of a rollout that has begun and hasn't ended, or nil.
func openOp(r *api.Rollout) *api.Op {
	if !hasBegun(r) {
		return nil
	}
	if last := r.Journal[len(r.Journal)-1]; last.EndedAt == nil {
		return last
	}
	return nil
}

// replaceLastOp replaces the last op in r, which is a copy of a rollout's row.
func replaceLastOp(r *api.Rollout, op *api.Op) { r.Journal[len(r.Journal)-1] = op }

// supersedeRollout ends the service's rollout if that is in progress or halted.
func (w *writer) supersedeRollout(svc *api.Service, reason *api.Phrase) {
	if r := w.Rollout(svc.RolloutId); isUnfinished(r) {
		w.endRollout(r, api.OutcomeSuperseded, reason)
	}
}

func (w *writer) endRollout(r *api.Rollout, outcome string, reason *api.Phrase) {
	r = shallowRollout(r)
	r.Outcome, r.EndedAt = outcome, w.now
	r.Reason, r.ReasonPhrase = w.textOrPhrase(reason)
	w.put(rolloutTable, r)
}

// advanceRollout ends and begins ops of a rollout, unless the rollout has changed since the proposer read it.
//
// The journal and the failed tasks change first, because rollBack reads them. Both advanceJournal and a change of
// direction may give the service another spec, so the service is only marked as stable after them.
func (w *writer) advanceRollout(advance *api.RolloutAdvance) {
	old := w.Rollout(advance.GetId())
	if isStaleAdvance(old, advance) {
		return
	}
	r := shallowRollout(old)
	w.advanceJournal(r, advance)
	if len(advance.FailedTasks) > 0 {
		r.FailedTasks = advance.FailedTasks // the ids of all slots that have failed so far
	}
	reason := phrase.ReasonOf(advance)
	if reason != nil {
		r.Reason, r.ReasonPhrase = w.textOrPhrase(reason)
	}
	if advance.Outcome != "" {
		r.Outcome, r.EndedAt = advance.Outcome, w.now
	}
	if advance.Keep { // the old version no longer starts, so the service keeps the new one
		w.giveUpRollback(r)
	}
	if advance.Phase == api.PhaseRollback && r.Phase != api.PhaseRollback {
		w.rollBack(r, reason) // also stores the row
	} else {
		w.put(rolloutTable, r)
	}

	// Services usually become stable when their release ends. These two cases can't wait for that: whatever becomes of
	// the release, a later failure must not return to the version that the service has just left.
	reachedEarlierVersion := r.Plain && advance.Outcome == api.OutcomeSucceeded
	returnedToWhatRan := hasOwnRollbackTarget(r) && advance.Outcome == api.OutcomeRolledBack
	if reachedEarlierVersion || returnedToWhatRan {
		w.markStable(w.Service(r.ServiceId))
	}
	if advance.Outcome == api.OutcomeSucceeded && w.hasOutlivedRelease(r) { // no release is going to end for it
		w.markStable(w.Service(r.ServiceId))
	}

	w.putRolloutSlots(r, advance.Slots)
	if advance.Run != nil { // the op starts a job, such as a migration
		w.changeJobRun(advance.Run)
	}
}

// isStaleAdvance reports whether a rollout, which may be nil, has changed since an advance was planned.
func isStaleAdvance(r *api.Rollout, advance *api.RolloutAdvance) bool {
	if r == nil || r.Outcome != "" {
		return true
	}
	if r.Generation != advance.Generation || uint64(len(r.Journal)) != advance.Seq {
		return true
	}
	// An operator's signal ends an op without changing the generation or the length of the journal.
	return advance.End != nil && hasBegun(r) && openOp(r) == nil
}

// advanceJournal ends or updates the open op of r, a copy of a rollout's row, and appends the next one.
func (w *writer) advanceJournal(r *api.Rollout, advance *api.RolloutAdvance) {
	if openOp(r) != nil {
		if advance.End != nil {
			replaceLastOp(r, advance.End)
		} else if advance.Update != nil {
			replaceLastOp(r, advance.Update)
		}
	}
	if advance.Begin == nil {
		return
	}
	if !hasBegun(r) {
		w.beginRollout(r)
	}
	r.Journal = append(r.Journal, advance.Begin)
}

// putRolloutSlots stores the slots that an op has created or changed. It ignores slots of other services.
func (w *writer) putRolloutSlots(r *api.Rollout, slots []*api.Slot) {
	for _, slot := range slots {
		if slot.GetId() == "" || slot.ServiceId != r.ServiceId || w.Service(slot.ServiceId) == nil {
			continue
		}
		slot = proto.CloneOf(slot)
		slot.Attempts = w.Slot(slot.Id).GetAttempts() // createTask counts these
		w.put(slotTable, slot)
	}
}

// beginRollout gives the service the spec and version that it is rolled out to. It also sets the deadline in r, a copy
// that the caller stores. It does nothing for a rollback that starts over with an empty journal.
func (w *writer) beginRollout(r *api.Rollout) {
	old := w.Service(r.ServiceId)
	if old == nil || old.RolloutId != r.Id || r.Phase == api.PhaseRollback {
		return
	}
	svc := shallowService(old)
	w.assignSpec(svc, cmp.Or(r.To, old.Spec), r.Release)
	svc.Version = r.ToVersion
	w.carryOverScale(old, svc)
	w.wakeFor(r.Release, svc) // without a task, any version would succeed
	// A rollout that an operator has retried or resumed has its deadline already.
	if r.Deadline == nil {
		w.setDeadline(r)
	}
	w.put(serviceTable, svc)
}

// defaultDeadline bounds a rollout whose policy sets no deadline.
const defaultDeadline = 24 * time.Hour

// setDeadline sets the deadline of a rollout that begins or resumes now.
func (w *writer) setDeadline(r *api.Rollout) {
	d := defaultDeadline
	if r.Policy.GetDeadline() != nil {
		d = r.Policy.Deadline.AsDuration()
	}
	r.Deadline = timestamppb.New(w.now.AsTime().Add(d))
}

// Halted reports whether a rollout waits for an operator. It is false for nil.
func Halted(r *api.Rollout) bool {
	return r.GetOutcome() == api.OutcomePaused || r.GetOutcome() == api.OutcomeNeedsOperator
}
