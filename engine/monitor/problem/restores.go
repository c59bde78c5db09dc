package problem

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// startNotice is how long tasks may take to start on restored data before that is a problem of the restore.
const startNotice = time.Minute

// restoreFinding returns the finding about a restore or a recovery in progress.
func (ev *Evidence) restoreFinding(v *api.VolumeStatus) Finding {
	op := v.Row.Operation
	volume := subject(KindVolume, v.Id)
	noun := volumeop.Of(op).Noun
	isOverdue := op.Step == api.VolumeStart && ev.Now.Sub(op.StepAt.AsTime()) >= startNotice
	if isOverdue && op.Wait != nil {
		problem := fmt.Sprintf("its %s has replaced the data, but the tasks aren't ready: %s",
			noun, phrase.Reason(op.Wait))
		return ev.withUndo(volume.finding(CodeOperationWaiting, problem, "run `orch ps "+v.Row.Stack()+"`"), v)
	}
	problem := fmt.Sprintf("its %s has been running for %s", noun, span.Coarse(ev.Now.Sub(op.StartedAt.AsTime())))
	f := volume.finding(CodeRestoreRunning, problem, "`orch volume ls` shows its progress")
	f.Severity = Note
	return f
}

// withUndo adds to a finding about a committed operation the way back to the earlier data, if there is one.
func (ev *Evidence) withUndo(f Finding, v *api.VolumeStatus) Finding {
	if v.Retry == nil { // an older engine tries nothing
		f.Advice += ev.undoAdvice(v.Row)
		return f
	}
	return f.withSteps(v.Retry.Steps...)
}

// undoAdvice continues the advice on a committed operation with the way back to the earlier data, or returns "". Only a
// restore has one: the data before a recovery is lost.
func (ev *Evidence) undoAdvice(row *api.Volume) string {
	if row.Operation.Kind != api.OperationRestore || row.Operation.FillsNewRow {
		return ""
	}
	isLaterInStack := func(v *api.VolumeStatus) bool {
		isLater := v.Row.Operation.GetStartedAt().AsTime().After(row.Operation.StartedAt.AsTime())
		return isLater && v.Row.Stack() == row.Stack()
	}
	argument := volumeop.Argument(row)
	if slices.ContainsFunc(ev.Volumes, isLaterInStack) {
		argument = row.Id // the name of the stack would reverse the later operation
	}
	return "; `orch volume undelete " + argument + "` returns to the data from before the restore"
}

// isUndone reports whether an undelete has brought back the data that a row's restore had replaced.
func isUndone(row *api.Volume) bool {
	op := row.Operation
	return volumeop.Of(op).Restores && op.Committed() && row.Generation != op.Generation
}

// replayedRow returns the row that an operation fills from its history, or nil.
func (ev *Evidence) replayedRow(op *api.VolumeOperation) *api.Volume {
	for _, v := range ev.Volumes {
		if other := v.Row.Operation; other.GetId() == op.Id && other.GetReplay() != nil {
			return v.Row
		}
	}
	return nil
}

// replayRetryAdvice returns how to repeat a replay that has failed. Its reason names the other ways out.
func replayRetryAdvice(row *api.Volume) (string, Remedy) {
	isRestore := row.Operation.Kind == api.OperationRestore
	until := row.Operation.Replay.Until
	switch {
	case isRestore && until == nil:
		// The requested time was after the history's end, and isn't stored. The promised time may be much earlier than
		// that end, so a retry with it would drop commits.
		return "its data is unchanged; to try again, repeat the restore of " + row.Stack() + " with the same time", ""
	case until == nil:
		return fmt.Sprintf("`orch volume recover %s` tries again", row.Id), RemedyRecoverVolume
	}
	at := until.AsTime().Format(time.RFC3339)
	if isRestore {
		return fmt.Sprintf("its data is unchanged; `orch volume restore %s --at %s` tries again", row.Stack(), at), ""
	}
	return fmt.Sprintf("`orch volume recover %s --at %s` tries again", row.Id, at), "" // the remedy would go to the end
}

// isBeingRestored reports whether a restore has begun to stop a service, given by its id, and hasn't ended yet.
func (ev *Evidence) isBeingRestored(service string) bool {
	isOwn := func(slot string) bool { return strings.HasPrefix(slot, service+".") }
	return slices.ContainsFunc(ev.Volumes, func(v *api.VolumeStatus) bool {
		op := v.Row.Operation
		if !v.Row.Busy() || !volumeop.Of(op).Restores {
			return false
		}
		hasBegunToStop := op.Halts() || op.Committed()
		affectsService := slices.Contains(op.Pauses, service) || slices.ContainsFunc(op.Slots, isOwn)
		return hasBegunToStop && affectsService
	})
}

// mentioningRestore returns a finding about a service that says so if the service is being restored.
func (ev *Evidence) mentioningRestore(f Finding) Finding {
	if ev.isBeingRestored(f.Subject.ID) {
		f.Problem = "it is being restored, and " + f.Problem
	}
	return f
}
