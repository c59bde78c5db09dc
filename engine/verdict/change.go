package verdict

import (
	"cmp"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/control/rollout"
	"orch/engine/control/status"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// change returns how the service's last change is going. One that is open comes before one that has failed.
func (s service) change() *api.ChangeVerdict {
	stack := s.view.Stack(s.row.Stack)
	if s.row.Removed || stack.GetStopped() {
		return s.shutdown()
	}
	r := s.view.Rollout(s.row.RolloutId)
	switch {
	case r != nil && r.Outcome == "":
		return s.openRollout(r)
	case state.Halted(r):
		return newChange(api.ChangeAwaitingOperator, endOf(r, api.CausePaused))
	}
	if open := cmp.Or(s.openStep(), s.openOperation()); open != nil {
		return open
	}
	if failed := s.failure(r, s.view.Release(stack.GetName(), stack.GetRelease())); failed != nil {
		return failed
	}
	return s.changeOfTasks()
}

func newChange(changeState string, why fact) *api.ChangeVerdict {
	return &api.ChangeVerdict{State: changeState, Since: why.since, Cause: why.cause}
}

func noChange() *api.ChangeVerdict { return &api.ChangeVerdict{State: api.ChangeNone} }

// endOf returns why and when a rollout has ended or halted.
func endOf(r *api.Rollout, code string) fact {
	return fact{because(code, rollout.Readable(phrase.Reason(r))), r.EndedAt}
}

// shutdown returns the change of a service that is removed, or whose stack is stopped.
func (s service) shutdown() *api.ChangeVerdict {
	tasks := s.view.TasksOf(s.row.Id)
	// A service that a release removes is kept until that ends, which it can't while the stack is stopped.
	isKept := !s.row.Removed || (s.view.Underway(s.row.Stack) != nil && !s.view.Stack(s.row.Stack).GetRemoved())
	if isKept && !slices.ContainsFunc(tasks, state.Live) {
		return noChange()
	}
	for _, t := range tasks {
		if why := s.faultOf(t, nil); why.cause != nil && !state.Wanted(t) { // its node can't confirm the stop
			why.cause.Text = s.status.Reason
			return newChange(api.ChangeBlocked, why)
		}
	}
	// The row of a removed service also stays until its consoles have ended.
	for _, t := range s.view.ConsolesOf(s.row.Id) {
		if why := s.faultOf(t, nil); why.cause != nil && !state.Wanted(t) {
			why.cause.Text = "waiting for a console to stop: " + why.cause.Text
			return newChange(api.ChangeBlocked, why)
		}
	}
	if why := s.obstacleOfDependents(); why.cause != nil && slices.ContainsFunc(tasks, state.Wanted) {
		return newChange(api.ChangeBlocked, why)
	}
	text := cmp.Or(s.status.Reason, "removing it") // its last task has ended
	return newChange(api.ChangeProgressing, fact{because(api.CauseTasks, text), s.status.Health.Since})
}

// obstacleOfDependents returns why a task that has to stop before the service's own can't, or the zero value. The
// dependents in its stack stop first, and theirs before them. Only a task on a node that is down isn't waited for.
func (s service) obstacleOfDependents() fact {
	isStackStopped := s.view.Stack(s.row.Stack).GetStopped()
	waiting := []*api.Service{s.row}
	for i := 0; i < len(waiting); i++ {
		for _, other := range s.view.Needing(waiting[i].Id) {
			stopsFirst := other.Stack == s.row.Stack && (other.Removed || isStackStopped)
			if !stopsFirst || slices.Contains(waiting, other) {
				continue
			}
			waiting = append(waiting, other)
			for t := range s.view.EachTaskOf(other.Id) {
				if t.Status.GetUnobservedSince() == nil {
					continue
				}
				if why := s.faultOf(t, nil); why.cause.GetCode() == api.CauseNodeFaulty {
					why.cause.Text = t.SlotId + " has to stop first: " + why.cause.Text
					return why
				}
			}
		}
	}
	return fact{}
}

func (s service) openRollout(r *api.Rollout) *api.ChangeVerdict {
	// While a rollout is open, the status says what it waits for, and since when.
	waits := fact{because(api.CauseRelease, s.status.Reason), s.status.Since}
	if rollout.AwaitsItsTurn(s.view, r) {
		return newChange(api.ChangeQueued, waits)
	}
	op := openOp(r)
	if op.GetKind() == api.OpWaitSignal {
		waits.cause.Code = api.CauseSignal
		// The status only names the signal, which would give all clients a version that is known to fail.
		abort := status.AbortAdvice(s.view, s.row, s.now)
		if abort != "" && s.status.Health.Cause.GetCode() == api.CauseSymptom {
			waits.cause.Text = "its rollout is waiting; " + abort
		}
		return newChange(api.ChangeAwaitingOperator, waits)
	}
	if why := s.obstacleOfOp(r, op); why.cause != nil {
		return newChange(api.ChangeBlocked, fact{why.cause, later(why.since, r.CreatedAt)})
	}
	if r.Phase == api.PhaseRollback || rollout.IsRevert(r) {
		waits.cause.Code = api.CauseRollback
	}
	return newChange(api.ChangeProgressing, fact{waits.cause, r.CreatedAt})
}

// openOp returns the op that a rollout is waiting for, or nil.
func openOp(r *api.Rollout) *api.Op {
	if n := len(r.Journal); n > 0 && r.Journal[n-1].EndedAt == nil {
		return r.Journal[n-1]
	}
	return nil
}

// obstacleOfOp returns the fault that keeps the open op of a rollout, which may be nil, from ending, or the zero value.
// Faults of the old version don't count, since the rollout may be their repair.
//
// The switch has no default, so that TestValuesAreNamed asks for the case of a new op.
func (s service) obstacleOfOp(r *api.Rollout, op *api.Op) fact {
	switch op.GetKind() {
	case api.OpWaitHealthy:
		return s.obstacleOfAwaitedSlots(op)
	case api.OpSurge:
		return s.obstacleOfSurge()
	case api.OpRun:
		return s.obstacleOfJob(op.Text)
	case api.OpSnapshot:
		return s.obstacleOfSnapshots(r)
	case api.OpBegin:
		return fact{} // it only waits for the leader to create and remove slots
	case api.OpPause, api.OpCheck, api.OpAnalyze, api.OpWatch, api.OpVisit, api.OpRoom, api.OpWaitSignal:
		return fact{} // they end by time, by a result or by a signal, whatever the tasks do
	case api.OpReplace, api.OpAdopt, api.OpDrop, api.OpTraffic, api.OpEvent, api.OpHolders, api.OpSucceed, api.OpFail:
		return fact{} // they end in the entry that begins them
	}
	return fact{}
}

// obstacleOfAwaitedSlots returns the fault that keeps the slots of an op from becoming healthy, or the zero value.
func (s service) obstacleOfAwaitedSlots(op *api.Op) fact {
	for _, slot := range rollout.AwaitedSlots(s.view, s.row, op) {
		tasks := s.view.TasksIn(slot)
		if why := s.faultOf(awaitedTask(tasks), tasks); why.cause != nil {
			return why
		}
		// The slot gets no task while the stuck replacements of others use up max_surge.
		if len(tasks) == 0 {
			return s.obstacle(status.LeftOutOfRelease(s.view, s.row))
		}
		if slices.ContainsFunc(tasks, isKeptForAvailability) && hasFault(s.status.Health) {
			return fact{s.status.Health.Cause, s.status.Health.Since}
		}
	}
	return fact{}
}

// obstacleOfSurge returns the fault that keeps the tasks of an earlier surge in the slots that a new one needs, or the
// zero value.
func (s service) obstacleOfSurge() fact {
	for slot, tasks := range s.view.SlotTasks(s.row.Id) {
		if !state.SlotRoleOf(slot).IsRemoved() {
			continue
		}
		for _, t := range tasks {
			why := s.faultOf(t, tasks) // its node may be unable to confirm the stop
			if why.cause == nil && state.Wanted(t) {
				// An adopted canary serves until the regular slot has taken over.
				why = s.obstacle(status.LeftOutOfRelease(s.view, s.row))
			}
			if why.cause != nil {
				return why
			}
		}
	}
	return fact{}
}

// obstacleOfJob returns the fault of a job that the service's rollout waits for, or the zero value.
func (s service) obstacleOfJob(name string) fact {
	job := s.view.Service(s.row.Stack + "/" + name)
	if job == nil {
		return fact{}
	}
	if health := s.healthOf(job); health != nil && hasFault(health) {
		return fact{dueTo(job, health, s.status.Reason+": "+health.Cause.Text), health.Since}
	}
	return fact{}
}

// isKeptForAvailability reports whether a task serves on although it should make way, as min_available may demand.
func isKeptForAvailability(t *api.Task) bool { return state.Serving(t) && t.Wait != nil }

// openStep returns the change of a service that the release in progress changes without a rollout, or nil.
func (s service) openStep() *api.ChangeVerdict {
	release := s.view.Underway(s.row.Stack)
	step := state.Step(release, s.row.Name)
	switch {
	case step == nil:
		return nil
	case step.State == "" && release.Phase == api.PhaseForward:
		text := fmt.Sprintf("waiting for its turn in release %d%s",
			release.Number, rollout.DescribePrerequisites(release, s.row.Name))
		return newChange(api.ChangeQueued, fact{because(api.CauseRelease, text), release.CreatedAt})
	case step.State == api.StepBegun:
		return s.unlessBlocked(fact{because(api.CauseRelease, s.awaited()), release.CreatedAt})
	case step.State == api.StepRestoring:
		return s.unlessBlocked(fact{because(api.CauseRollback, s.awaited()), release.CreatedAt})
	}
	return nil
}

// awaited returns what a change without a rollout waits for. The status has no reason once the tasks run.
func (s service) awaited() string {
	if s.row.Spec.Mode == api.ModeJob {
		return cmp.Or(s.status.Reason, "waiting for its run to end")
	}
	return cmp.Or(s.status.Reason, "checking that it stays healthy")
}

// unlessBlocked returns a change that waits for all tasks of the service. It progresses unless one has a fault.
func (s service) unlessBlocked(progress fact) *api.ChangeVerdict {
	var leftOut status.AbsentSlots
	if progress.cause.Code != api.CauseTasks { // it is a release or its rollback
		leftOut = status.LeftOutOfRelease(s.view, s.row)
	}
	why := s.obstacle(leftOut)
	if health := s.status.Health; health.Cause.GetCode() == api.CauseUnreachable {
		why = fact{health.Cause, health.Since}
	}
	// A global service that runs near another one wants no task until that has one.
	if why.cause == nil && s.status.Want == 0 && s.status.State == api.ServiceWaiting {
		why = s.blameWait(s.status.Reason, nil)
	}
	if why.cause == nil {
		why = s.obstacleOfHeldJob()
	}
	if why.cause == nil {
		return newChange(api.ChangeProgressing, progress)
	}
	return newChange(api.ChangeBlocked, fact{why.cause, later(why.since, progress.since)})
}

// failure returns the change of a service that has failed in the stack's newest release, or nil. After a later release,
// a failure doesn't matter any more. r is the service's last rollout, and may be nil.
func (s service) failure(r *api.Rollout, newest *api.Release) *api.ChangeVerdict {
	if r != nil && r.Release == newest.GetNumber() {
		switch {
		case r.Outcome == api.OutcomeRolledBack:
			return newChange(api.ChangeFailedRestored, endOf(r, api.CauseRelease))
		case r.Outcome == api.OutcomeFailed:
			return newChange(api.ChangeFailedMixed, endOf(r, api.CauseRelease))
		}
	}
	// Without a rollout, the service keeps trying. It may get there after all, as when a missing image arrives.
	step := state.Step(newest, s.row.Name)
	if step.GetState() == api.StepFailed && !s.status.Converged {
		return newChange(api.ChangeFailedMixed, fact{because(api.CauseRelease, phrase.Reason(step)), newest.EndedAt})
	}
	return nil
}

// changeOfTasks returns the change of a service that no release is changing. It may still be reloading files, scaling,
// starting with its stack or leaving a node.
func (s service) changeOfTasks() *api.ChangeVerdict {
	if s.status.Converged {
		return noChange()
	}
	reload := reconcile.Reloading(s.view, s.row, s.now)
	switch {
	// Reloaded secrets and configs only get the blame if the version is known to work.
	case reload.Failure != "" && s.row.Version == s.row.StableVersion:
		return newChange(api.ChangeFailedMixed, fact{cause: because(api.CauseReload, reload.Failure)})
	case reload.Waits != "":
		return newChange(api.ChangeProgressing, fact{cause: because(api.CauseReload, reload.Waits)})
	case hasFault(s.status.Health):
		return noChange() // tasks that are restarted after a fault are a matter of health
	}
	progress := fact{cause: because(api.CauseTasks, s.awaited())}
	if !isHealthy(s.status.Health) { // otherwise tasks move or stop, and nothing says since when
		progress.since = s.status.Health.Since
	}
	return s.unlessBlocked(progress)
}
