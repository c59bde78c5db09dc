package problem

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/verdict"
	"orch/internal/span"
)

// failureNotice is how long a failed operation on a volume counts as a problem.
const failureNotice = 24 * time.Hour

// examineOperation adds the newest operation on a volume if it waits, is restoring, or has failed recently.
// An operation is committed once the volume has switched to its new copy. Until then, it can be cancelled or repeated.
func (ev *Evidence) examineOperation(v *api.VolumeStatus, add func(Finding)) {
	op := v.Row.Operation
	kind := volumeop.Of(op)
	if kind.Routine {
		return // it belongs to a backup, whose status says what is wrong
	}
	if isUndone(v.Row) {
		return
	}
	switch {
	case v.Row.Busy() && op.Wait != nil && !op.Committed():
		problem := fmt.Sprintf("its %s is waiting: %s", kind.Noun, phrase.Reason(op.Wait))
		// An operation can always be cancelled before its commit, so there is nothing to try.
		cancel := &api.AdviceStep{Command: volumeop.CancelCommand(v.Row), Effect: "cancels the " + kind.Noun}
		f := subject(KindVolume, v.Id).finding(CodeOperationWaiting, problem, "")
		add(f.withSteps(cancel).withRemedy(RemedyCancelOperation))
	case v.Row.Busy() && kind.Restores:
		add(ev.restoreFinding(v))
	case op.Outcome == api.OutcomeFailed && ev.Now.Sub(op.EndedAt.AsTime()) < failureNotice:
		ev.examineFailedOperation(v, add)
	}
}

func (ev *Evidence) examineFailedOperation(v *api.VolumeStatus, add func(Finding)) {
	op := v.Row.Operation
	problem := fmt.Sprintf("its %s failed %s ago: %s", volumeop.Of(op).Noun,
		span.Coarse(ev.Now.Sub(op.EndedAt.AsTime())), phrase.Reason(op))
	cause := ev.downNode(func(n *api.Node) bool {
		wasDownByThen := !op.EndedAt.AsTime().Before(n.StatusSince.AsTime())
		return wasDownByThen && needsNode(op, n)
	})
	f := subject(KindVolume, v.Id).finding(CodeOperationFailed, problem, "").causedBy(cause)
	if !op.Committed() {
		ev.examineRetry(v, f, add)
		return
	}
	// The data is in its new place, so only the tasks were in trouble. They may have recovered since.
	if stack := v.Row.Stack(); !ev.isHealthy(stack) {
		inspect := "run `orch ps " + stack + "`"
		f.Advice = inspect
		f = ev.withUndo(f, v)
		if f.Advice == inspect { // a link would replace the whole advice
			f = f.withLink(subject(KindStack, stack))
		}
		add(f)
	}
}

// examineRetry adds the finding about an operation that has failed before it changed anything, as long as there is a
// reason to repeat it.
func (ev *Evidence) examineRetry(v *api.VolumeStatus, f Finding, add func(Finding)) {
	op := v.Row.Operation
	kind := volumeop.Of(op)
	if kind.Fences && ev.allVolumesOf(op, isUsable) {
		return // the lost data is back
	}
	if kind.Restores && (ev.allVolumesOf(op, wasReplacedSinceFailure) || ev.wasStackChangedSince(v)) {
		return // a retry would overwrite what the operator has chosen instead
	}
	// The target works again, so the old reason and its advice no longer hold. The operator may still want the
	// earlier data, so the failure stays visible.
	if kind.Restores && ev.allVolumesOf(op, ev.wasBackedUpSinceFailure) {
		problem := fmt.Sprintf("its %s failed %s ago and changed nothing; its present data has been backed up since",
			kind.Noun, span.Coarse(ev.Now.Sub(op.EndedAt.AsTime())))
		note := f.Subject.finding(f.Code, problem,
			"if you still need earlier data, `orch backup ls "+v.Id+"` lists the backups")
		note.Severity = Note
		add(note)
		return
	}
	add(ev.withRetry(f, v).criticalIf(kind.Fences)) // after a failed recovery, the data is still lost
}

// allVolumesOf reports whether a test holds for all volumes whose newest operation is op.
func (ev *Evidence) allVolumesOf(op *api.VolumeOperation, test func(*api.VolumeStatus) bool) bool {
	for _, v := range ev.Volumes {
		if v.Row.Operation.GetId() == op.Id && !test(v) {
			return false
		}
	}
	return true
}

func isUsable(v *api.VolumeStatus) bool { return v.Condition == api.VolumeOK }

// wasReplacedSinceFailure reports whether a volume has got other data after its operation, as by an undelete.
func wasReplacedSinceFailure(v *api.VolumeStatus) bool {
	return isUsable(v) && v.Row.ChosenAt.AsTime().After(v.Row.Operation.EndedAt.AsTime())
}

// wasStackChangedSince reports whether any volume of a stack has got other data since the restore of that whole stack
// failed, as when the operator has restored only its database instead.
func (ev *Evidence) wasStackChangedSince(failed *api.VolumeStatus) bool {
	op := failed.Row.Operation
	return op.OfStack && slices.ContainsFunc(ev.Volumes, func(v *api.VolumeStatus) bool {
		return v.Row.Stack() == failed.Row.Stack() && gotOtherDataSince(v.Row, op.EndedAt.AsTime())
	})
}

// gotOtherDataSince reports whether a row was restored, recovered, imported or undeleted after a time. ChosenAt can't
// tell, because a move sets it too.
func gotOtherDataSince(row *api.Volume, since time.Time) bool {
	wasUndeleted := slices.ContainsFunc(row.TrashStays, func(s *api.TrashStay) bool {
		return s.To.AsTime().After(since)
	})
	return wasUndeleted || row.Origin.GetAt().AsTime().After(since)
}

// wasBackedUpSinceFailure reports whether the backups that a volume's restore has failed to read are healthy again.
func (ev *Evidence) wasBackedUpSinceFailure(v *api.VolumeStatus) bool {
	if !isUsable(v) || state.RestoredFrom(v.Row) != v.Id {
		return false
	}
	return slices.ContainsFunc(ev.Backups, func(st *api.BackupStatus) bool {
		isOfCopy := st.Subject == v.Id && st.Node == v.Node
		isNewer := st.Last.GetTakenAt().AsTime().After(v.Row.Operation.EndedAt.AsTime())
		return isOfCopy && isNewer && st.State == api.BackupOK
	})
}

// withRetry adds to a finding how to repeat the operation on a volume.
func (ev *Evidence) withRetry(f Finding, v *api.VolumeStatus) Finding {
	f.Advice, f.Remedy = ev.untriedRetryAdvice(v)
	steps := v.Retry.GetSteps()
	if len(steps) == 0 {
		return f
	}
	if !strings.HasPrefix(steps[0].Condition, advice.OnceFixed) {
		f.Remedy = "" // the retry would be refused, and the step is what has to come first
	}
	f.Advice = "its data is unchanged"
	if v.Row.Operation.Kind == api.OperationMove {
		f.Advice = "its data is still on " + v.Node
	}
	return f.withSteps(steps...)
}

// needsNode reports whether an operation can't do without a node. Only a move reads its source, until it commits.
func needsNode(op *api.VolumeOperation, n *api.Node) bool {
	readsSource := op.Kind == api.OperationMove && !op.Committed()
	return n.Id == op.Target || (n.Id == op.Source && readsSource)
}

// untriedRetryAdvice returns how to repeat an operation if the engine is too old to try that, or can't, as with an
// import.
func (ev *Evidence) untriedRetryAdvice(v *api.VolumeStatus) (string, Remedy) {
	op, kind := v.Row.Operation, volumeop.Of(v.Row.Operation)
	if row := ev.replayedRow(op); row != nil {
		return replayRetryAdvice(row)
	}
	switch {
	case kind.Restores && op.RunSubject != v.Id: // from another volume's backup
		return fmt.Sprintf("`orch volume restore %s --as %s` restores the newest backup", op.RunSubject, v.Id), ""
	case kind.Fences: // a recovery, which replaces lost data
		return kind.Retry.Fill(v.Id, v.Node, ""), RemedyRecoverVolume
	}
	return kind.Retry.Fill(volumeop.Argument(v.Row), v.Node, ""), ""
}

func (ev *Evidence) isHealthy(stack string) bool {
	return slices.ContainsFunc(ev.Stacks, func(s *api.StackStatus) bool {
		return s.Stack == stack && verdict.OfStack(s).IsHealthy()
	})
}
