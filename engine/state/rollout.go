package state

import (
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
//
// These fields of a rollout are set in rollback.go, declare.go and rollout_signal.go, too:
//   - Plain: it moves forward to a version that the service has had, and the engine chooses its ops.
//   - Hurried: an operator has told it to skip its waits.
//   - HasRun: the new version had worked before the rollout turned around.
//   - Kept: its rollback was given up, so it goes to the new version after all.
//   - FromRelease: the release that declares From, or 0 for the service's stable release.

// RolloutNumber returns the number in a rollout's id, such as 2 for "shop/web~2", or 0 if it has none.
func RolloutNumber(id string) int {
	tilde := strings.LastIndexByte(id, '~')
	if tilde < 0 {
		return 0
	}
	number := 0
	for _, c := range id[tilde+1:] {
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
func (w *writer) advanceRollout(a *api.RolloutAdvance) {
	old := w.Rollout(a.GetId())
	if isStaleAdvance(old, a) {
		return
	}
	r := shallowRollout(old)
	w.advanceJournal(r, a)
	if len(a.FailedTasks) > 0 {
		r.FailedTasks = a.FailedTasks // the whole list so far; despite its name, it has ids of slots
	}
	reason := phrase.ReasonOf(a)
	if reason != nil {
		r.Reason, r.ReasonPhrase = w.textOrPhrase(reason)
	}
	if a.Outcome != "" {
		r.Outcome, r.EndedAt = a.Outcome, w.now
	}
	if a.Keep { // the old version no longer starts, so the service keeps the new one
		w.giveUpRollback(r)
	}
	if a.Phase == api.PhaseRollback && r.Phase != api.PhaseRollback {
		w.rollBack(r, reason) // also stores the row
	} else {
		w.put(rolloutTable, r)
	}

	// Services usually become stable when their release ends. These two cases can't wait for that: whatever becomes of
	// the release, a later failure must not return to the version that the service has just left.
	reachedEarlierVersion := r.Plain && a.Outcome == api.OutcomeSucceeded
	returnedToWhatRan := r.FromRelease != stableRelease && a.Outcome == api.OutcomeRolledBack // see rollbackTarget
	if reachedEarlierVersion || returnedToWhatRan {
		w.markStable(w.Service(r.ServiceId))
	}

	w.putRolloutSlots(r, a.Slots)
	if a.Run != nil { // the op starts a job, such as a migration
		w.changeJobRun(a.Run)
	}
}

// isStaleAdvance reports whether a rollout, which may be nil, has changed since an advance was planned.
func isStaleAdvance(r *api.Rollout, a *api.RolloutAdvance) bool {
	if r == nil || r.Outcome != "" {
		return true
	}
	if r.Generation != a.Generation || uint64(len(r.Journal)) != a.Seq {
		return true
	}
	// An operator's signal ends an op without changing the generation or the length of the journal.
	return a.End != nil && len(r.Journal) > 0 && openOp(r) == nil
}

// advanceJournal ends or updates the open op of r, a copy of a rollout's row, and appends the next one.
func (w *writer) advanceJournal(r *api.Rollout, a *api.RolloutAdvance) {
	if openOp(r) != nil {
		if a.End != nil {
			replaceLastOp(r, a.End)
		} else if a.Update != nil {
			replaceLastOp(r, a.Update)
		}
	}
	if a.Begin == nil {
		return
	}
	if !hasBegun(r) {
		w.beginRollout(r)
	}
	r.Journal = append(r.Journal, a.Begin)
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
	svc := w.Service(r.ServiceId)
	if svc == nil || svc.RolloutId != r.Id || r.Phase == api.PhaseRollback {
		return
	}
	svc = shallowService(svc)
	svc.Version = r.ToVersion
	svc.Release = r.Release
	svc.UpdatedAt = w.now
	if r.To != nil { // addRollout always sets it
		svc.Spec = r.To
	}
	w.carryOverScale(w.Service(svc.Id), svc)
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

// rollBack turns a rollout around, and stores it. The rollout may have succeeded, if its release has failed elsewhere.
// A rollout without ops has changed nothing, so it ends at once.
func (w *writer) rollBack(old *api.Rollout, reason *api.Phrase) {
	if old.Phase == api.PhaseRollback || old.Outcome == api.OutcomeRolledBack {
		return
	}
	r := shallowRollout(old)
	r.Phase = api.PhaseRollback
	r.Outcome, r.EndedAt = "", nil
	r.Reason, r.ReasonPhrase = w.textOrPhrase(reason)
	r.Generation++
	r.Deadline = nil // it may have passed, which would fail the rollback at once
	r.Hurried = false
	r.Kept = false
	r.HasRun = w.set >= PacesRollbacks && w.hasNewVersionWorked(old) // see mayGiveUpRollback
	if !hasBegun(r) {
		r.Outcome, r.EndedAt = api.OutcomeRolledBack, w.now
		w.put(rolloutTable, r)
		return
	}
	w.markTurningPoint(r)
	w.put(rolloutTable, r)
	w.revertService(r)
}

// hasNewVersionWorked reports whether a rollout has succeeded, or its new version serves everywhere without a failure.
func (v View) hasNewVersionWorked(r *api.Rollout) bool {
	if r.Outcome == api.OutcomeSucceeded {
		return true
	}
	return len(r.FailedTasks) == 0 && v.servesEverywhere(v.Service(r.ServiceId), r.ToVersion)
}

// markTurningPoint ends the open op of r, a copy of a rollout's row, with the reason that it is being rolled back.
func (w *writer) markTurningPoint(r *api.Rollout) {
	last := r.Journal[len(r.Journal)-1]
	// Both directions of a plain rollout have the same ops, so its journal must show where it has turned, even if the
	// last op has ended. An OpFail already shows that.
	needsMark := r.Plain && last.Kind != api.OpFail
	if last.EndedAt != nil && !needsMark {
		return
	}
	op := proto.CloneOf(last)
	if op.EndedAt == nil {
		op.EndedAt = w.now
	}
	op.Reason, op.ReasonPhrase = w.textOrPhrase(phrase.RolloutRolledBack)
	replaceLastOp(r, op)
}

// revertService gives a rollout's service the spec and version that the rollout goes back to. The first rollout of a
// new service has no From, and leaves the service as it is.
func (w *writer) revertService(r *api.Rollout) {
	old := w.Service(r.ServiceId)
	if old == nil || old.RolloutId != r.Id || r.From == nil {
		return
	}
	svc := shallowService(old)
	svc.Spec = r.From
	svc.Version = r.FromVersion
	svc.UpdatedAt = w.now
	w.noteSchedule(old, svc) // From may be the spec of a job, whose schedule then counts from now
	w.carryOverScale(old, svc)
	if r.FromRelease != stableRelease {
		svc.Release = r.FromRelease
	} else if svc.StableRelease > 0 {
		svc.Release = svc.StableRelease
	}
	w.put(serviceTable, svc)
}

// renewRolloutDeadlines drops the open op of a service's rollout when its stack starts again, as the op's deadline
// has passed while the stack was stopped. The op begins again.
func (w *writer) renewRolloutDeadlines(svc *api.Service) {
	old := w.Rollout(svc.RolloutId)
	if old == nil || old.Outcome != "" {
		return
	}
	r := shallowRollout(old)
	dropOpenOp(r)
	if r.Deadline != nil { // a rollout that hasn't begun gets its deadline with its first op
		w.setDeadline(r)
	}
	w.put(rolloutTable, r)
}

// dropOpenOp removes the open op from the journal of a rollout that continues after an interruption, so that the op
// begins again. Otherwise it could fail for a deadline that has passed meanwhile, or judge by outdated results. Three
// kinds stay: a pause only lets time pass, and a job's run and a snapshot have their progress in other rows.
func dropOpenOp(r *api.Rollout) {
	op := openOp(r)
	if op == nil {
		return
	}
	if op.Kind == api.OpPause || op.Kind == api.OpRun || op.Kind == api.OpSnapshot {
		return
	}
	r.Journal = r.Journal[:len(r.Journal)-1]
	r.Generation++
}

// Halted reports whether a rollout waits for an operator. It is false for nil.
func Halted(r *api.Rollout) bool {
	return r.GetOutcome() == api.OutcomePaused || r.GetOutcome() == api.OutcomeNeedsOperator
}
