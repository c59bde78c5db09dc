package problem

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeop"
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
		advice := fmt.Sprintf("`%s` cancels the %s", volumeop.CancelCommand(v.Row), kind.Noun)
		add(subject(KindVolume, v.Id).finding(CodeOperationWaiting, problem, advice).withRemedy(RemedyCancelOperation))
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
		f.Advice, f.Remedy = ev.retryAdvice(v)
		add(f.criticalIf(volumeop.Of(op).Fences)) // after a failed recovery, the data is still lost
		return
	}
	// The data is in its new place, so only the tasks were in trouble. They may have recovered since.
	if stack := v.Row.Stack(); !ev.isHealthy(stack) {
		undo := ev.undoAdvice(v.Row)
		f.Advice = "run `orch ps " + stack + "`" + undo
		if undo == "" { // a link would replace the whole advice
			f = f.withLink(subject(KindStack, stack))
		}
		add(f)
	}
}

// needsNode reports whether an operation can't do without a node. Only a move reads its source, until it commits.
func needsNode(op *api.VolumeOperation, n *api.Node) bool {
	readsSource := op.Kind == api.OperationMove && !op.Committed()
	return n.Id == op.Target || (n.Id == op.Source && readsSource)
}

// retryAdvice returns how to repeat the operation on a volume, which has failed before it changed anything.
func (ev *Evidence) retryAdvice(v *api.VolumeStatus) (string, Remedy) {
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
