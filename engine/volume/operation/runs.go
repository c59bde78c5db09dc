package operation

import (
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A BackupRun does the work of a restore, a recovery or a backup. If the run or its operation fails, so does the other.

// runOf returns the run that does the work for a row, or nil.
func (r *runner) runOf(row *api.Volume) *api.BackupRun {
	return r.view.BackupRun(row.Operation.RunSubject, row.Operation.Run)
}

// endedRun returns the outcome and the reason that follow from a run that won't do its work, or nil.
func (r *runner) endedRun() *ending {
	for _, row := range r.rows {
		op := row.Operation
		if op.Run == "" {
			continue // moves and imports have no runs
		}
		// A restore no longer needs its run once collectRuns has stored the result in op.Work. The next step clears
		// op.Work again, but only begins when all results are in.
		if r.kind.Restores && (op.Step != api.VolumeRestoring || op.Work != nil) {
			continue
		}
		run := r.runOf(row)
		switch {
		case run == nil:
			return failure(phrase.RunGone)
		case run.Outcome == api.OutcomeCancelled:
			return cancellation(phrase.ReasonOf(run))
		case run.Work.GetError() != "": // package backup may not have ended the run yet
			return r.failureOfRun(row, phrase.Quote(run.Work.Error))
		case run.Outcome == api.OutcomeFailed:
			return r.failureOfRun(row, phrase.ReasonOf(run))
		case run.Outcome == api.OutcomeSucceeded:
			if why := flawOfReplay(op.Replay, run.Work.GetReplayed()); why != nil {
				return r.failureOfRun(row, why)
			}
		}
	}
	return nil
}

// failureOfRun returns the ending of an operation because the run of one of its rows has failed.
func (r *runner) failureOfRun(row *api.Volume, cause *api.Phrase) *ending {
	op := row.Operation
	why := phrase.WorkFailed(row.Id, r.nodeName(op.Target), cause)
	workError := r.runOf(row).Work.GetError()
	mayBeInGap := op.StackStopped && op.Replay.GetUntil() != nil && op.Kind == api.OperationRestore
	switch {
	case isOutOfRoom(workError) && op.OfStack:
		why = r.withTrashHint(r.noRoomForStack(row, workError), op.Target)
	case isOutOfRoom(workError):
		why = r.withTrashHint(why, op.Target)
	case mayBeInGap:
		why = phrase.ReplayOfStoppedStack(row.Stack(), why)
	}
	if op.Replay != nil {
		why = withWaysOutOfReplay(row, cause, why)
	}
	return failure(why)
}

// withWaysOutOfReplay adds to why a replay has failed what an operator can do about its cause. An earlier time
// doesn't help if the history couldn't be backed up, and neither does another backup if the target is the cause.
func withWaysOutOfReplay(row *api.Volume, cause, why *api.Phrase) *api.Phrase {
	command := "orch volume " + row.Operation.Kind
	if cause.GetCode() == phrase.CaptureFailed("", nil).Code {
		return phrase.ReplayNotBegun(command, row.Id, why)
	}
	return phrase.ReplayFailed(command, row.Id, why)
}

// collectRuns stores the result of each run of a restore that has succeeded as the work of its row.
func (r *runner) collectRuns() {
	for i, row := range r.rows {
		if run := r.runOf(row); row.Operation.Work == nil && run.GetOutcome() == api.OutcomeSucceeded {
			w := run.Work
			op := r.editRows()[i].Operation
			op.Work = &api.VolumeWork{
				Key: row.Key(), Operation: r.op.Id, Seq: r.op.Seq,
				Size: w.GetSize(), Files: w.GetFiles(), Took: w.GetTook(), Mark: w.GetMark(),
			}
			if op.Replay != nil {
				recordReplay(op, w.Replayed) // endedRun has checked it
			}
		}
	}
}

// endOrphanedRuns returns the commands that end the runs whose operation has ended before its commit, or was dropped
// when the cluster was restored. They have entries of their own, so that nothing delays the start of stopped tasks.
func endOrphanedRuns(v state.View, now time.Time) (commands []*api.Command) {
	for _, run := range v.OpenBackupRuns() {
		if !needsOperation(run) {
			continue
		}
		if run.Work.GetError() != "" {
			continue // package backup ends a run that has failed by itself
		}
		op := operationOf(v, run)
		if op != nil && op.Outcome == "" {
			continue // the operation is in progress
		}
		run = proto.CloneOf(run)
		run.EndedAt = timestamppb.New(now)
		// runner.end stores an operation's reason as a phrase, never as text. op is nil if the row has lost it.
		run.ReasonPhrase = firstReason(op.GetReasonPhrase(), phrase.OperationGone)
		run.Outcome = api.OutcomeCancelled
		// Operators don't see the operation of a backup, so its run has to show the failure.
		if run.Kind == api.RunBackup && op.GetOutcome() == api.OutcomeFailed {
			run.Outcome = api.OutcomeFailed
		}
		changes := &api.Changes{Backups: &api.ChangeBackups{PutRuns: []*api.BackupRun{run}}}
		commands = append(commands, &api.Command{Kind: &api.Command_Changes{Changes: changes}})
	}
	return commands
}

// needsOperation reports whether a run can only go on while its operation does.
func needsOperation(run *api.BackupRun) bool {
	if run.Operation == "" {
		return false
	}
	if run.Kind == api.RunBackup {
		return run.Step != api.BackupUpload // the upload follows the commit, and may outlast the operation
	}
	return run.Kind == api.RunRestore
}

// operationOf returns the operation of a run, or nil if its row no longer has it.
func operationOf(v state.View, run *api.BackupRun) *api.VolumeOperation {
	if op := v.Volume(run.VolumeKey).GetOperation(); op.GetId() == run.Operation {
		return op
	}
	return nil
}
