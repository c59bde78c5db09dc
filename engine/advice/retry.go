package advice

import (
	"cmp"
	"strings"

	"orch/engine/api"
	"orch/engine/volume/operation"
)

// OnceFixed is the condition of a step that repeats what has failed. A trial can't tell whether it would fail again.
const OnceFixed = "once the cause is gone"

// Retry returns how to repeat the operation of a row, if that has failed before its commit. It returns nil otherwise,
// and if the state alone doesn't decide the request.
func (t Trial) Retry(row *api.Volume) *api.Advice {
	op := row.GetOperation()
	if op.GetOutcome() != api.OutcomeFailed || op.Committed() || row.InTrash() {
		return nil
	}
	var steps []*api.AdviceStep
	replayed := t.replayedRow(row)
	switch {
	case replayed != nil:
		steps = t.retryReplay(replayed)
	case op.Kind == api.OperationMove:
		steps = t.retryMove(row)
	case op.Kind == api.OperationRecover:
		steps = t.repeat(Recover(t.view, row), "tries again")
	case op.Kind == api.OperationRestore && op.OfStack:
		steps = t.repeat(Restore(&api.RestoreVolumeRequest{Volume: row.Stack()}), "restores the newest backups")
	case op.Kind == api.OperationRestore:
		steps = t.retryRestore(row)
	}
	if len(steps) == 0 {
		return nil
	}
	return &api.Advice{Steps: steps}
}

// repeat returns the step for a request that has failed before, or what is in its way.
func (t Trial) repeat(r Request, effect string) []*api.AdviceStep {
	step, err := t.Try(r, effect)
	if err != nil {
		return []*api.AdviceStep{t.obstacle(err)}
	}
	return If(OnceFixed, step)
}

func (t Trial) retryMove(row *api.Volume) []*api.AdviceStep {
	target := t.view.Node(row.Operation.Target)
	if target != nil && !operation.HasRoom(t.view, row, target) {
		if other := operation.NodeWithRoom(t.view, row); other != nil {
			return t.repeat(Move(t.view, row, other), "moves it to a node with more room")
		}
	}
	if target != nil {
		if step, err := t.Try(Move(t.view, row, target), "tries again"); err == nil {
			return If(OnceFixed, step)
		}
	}
	return t.repeat(Move(t.view, row, nil), "moves it to another node")
}

// retryRestore prefers the backup that the failed restore had chosen, because a newer one may have the very data that
// the operator wants to replace.
func (t Trial) retryRestore(row *api.Volume) []*api.AdviceStep {
	op := row.Operation
	run := t.view.BackupRun(op.RunSubject, op.Run)
	if run.GetBackup() != nil && !run.Work.GetRefuted() {
		same := t.sameDestination(row)
		same.Backup = run.Backup.ShortID()
		if step, err := t.Try(Restore(same), "tries again"); err == nil {
			return If(OnceFixed, step)
		}
	}
	newest := t.sameDestination(row)
	if len(liveCopies(t.view, op.RunSubject)) != 1 {
		if run.GetBackup() == nil { // nothing says any more which copy it was restored from
			return []*api.AdviceStep{Manual("`orch backup ls " + op.RunSubject + "` lists the backups to choose from")}
		}
		newest.From = run.Backup.NodeName
	}
	return t.repeat(Restore(newest), "restores the newest backup")
}

// sameDestination returns a request that fills the same volume on the same node as a row's restore.
func (t Trial) sameDestination(row *api.Volume) *api.RestoreVolumeRequest {
	op := row.Operation
	r := &api.RestoreVolumeRequest{Volume: op.RunSubject}
	if op.RunSubject != row.Id {
		r.As = row.Id
	}
	if op.Target != row.NodeId || len(liveCopies(t.view, row.Id)) > 1 {
		r.Node = cmp.Or(t.view.Node(op.Target).GetName(), row.NodeName)
	}
	return r
}

// replayedRow returns the row that the operation of another one fills from its history, or nil.
func (t Trial) replayedRow(other *api.Volume) *api.Volume {
	for _, row := range t.view.VolumesOf(other.Stack()) {
		if row.Operation.GetId() == other.Operation.Id && row.Operation.Replay != nil {
			return row
		}
	}
	return nil
}

func (t Trial) retryReplay(row *api.Volume) []*api.AdviceStep {
	until := row.Operation.Replay.Until
	same := &api.RestoreVolumeRequest{Volume: row.Id, Recover: true, At: until}
	if row.Operation.Kind == api.OperationRestore {
		if until == nil {
			return nil // the requested time was after the history's end, and isn't stored
		}
		same = &api.RestoreVolumeRequest{Volume: row.Stack(), At: until}
	}
	if t.view.HistoryOf(row.Id) == nil { // as when its stack was removed
		return t.repeat(Restore(same), "uses the backups, as the stack has no history any more")
	}
	// Only the history's node knows how far it reaches, so a refusal here proves nothing.
	return If(OnceFixed, t.Offer(Restore(same), "tries again")...)
}

// AddBackupSteps tries the backup that a status advises, if any. If it would be refused, the advice becomes what is in
// its way.
func (t Trial) AddBackupSteps(st *api.BackupStatus) {
	if st.AdviceCode != api.AdviceRunBackup {
		return
	}
	ofAllCopies := RunBackup(st.Subject, "")
	request := ofAllCopies
	if len(liveCopies(t.view, st.Subject)) > 1 { // the state of another copy must not decide it
		request = RunBackup(st.Subject, st.Node)
	}
	step, err := t.Try(request, "")
	if err != nil {
		st.Steps = []*api.AdviceStep{t.obstacle(err)}
		st.Advice = Text(st.Steps...)
		st.AdviceCode = api.AdviceManual
		return
	}
	st.Advice = strings.Replace(st.Advice, ofAllCopies.command, request.command, 1)
	if hasOtherSteps := st.Advice != Text(step); hasOtherSteps {
		step.Condition = OnceFixed
	}
	st.Steps = []*api.AdviceStep{step}
}
