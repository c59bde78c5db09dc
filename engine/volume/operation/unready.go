package operation

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Why tasks don't become ready on restored data, and what an operator can do about it.

// usualStart is how long tasks may take to become ready before a restore says why they aren't.
const usualStart = 10 * time.Second

// awaitReadiness waits for some tasks after the commit, and fails the operation at its deadline.
func (r *runner) awaitReadiness(unready []*api.Task) {
	t := unready[len(unready)-1]
	isOverdue := r.reachedOrWake(r.op.Deadline.AsTime())
	if !r.kind.Restores {
		if isOverdue {
			r.failAfterCommit(phrase.NotReady(t.Id, startTimeout))
		}
		return
	}
	if i := slices.IndexFunc(unready, hasTried); i >= 0 {
		t = unready[i] // the others may only be waiting for this one
	}
	if isOverdue {
		r.failAfterCommit(r.explain(t, phrase.NotReady(t.Id, startTimeout)))
		return
	}
	if !r.reachedOrWake(r.op.StepAt.AsTime().Add(usualStart)) {
		return
	}
	why := r.explain(t, phrase.SlotUnready(t.SlotId))
	// Nothing has failed yet, so it would only alarm to say that there is no way back.
	if wayBack := r.wayBack(); !phrase.Same(wayBack, phrase.NoOldCopy) {
		why = phrase.WithAdvice(why, wayBack)
	}
	if !phrase.Same(phrase.ReasonOf(r.op.Wait), why) {
		wait := &api.Wait{ReasonPhrase: why, Since: r.op.StepAt, Deadline: r.op.Deadline}
		r.update(func(op *api.VolumeOperation) { op.Wait = wait })
	}
}

// hasTried reports whether a task runs, has failed, or follows one that has failed.
func hasTried(t *api.Task) bool {
	return state.Runs(t) || t.Failures > 0 || t.Status.GetState() == api.TaskState_TASK_STATE_FAILED
}

// explain adds to the statement that a task isn't ready what is known about the cause.
func (r *runner) explain(t *api.Task, statement *api.Phrase) *api.Phrase {
	if cause := whyNotRunning(t); cause != nil {
		statement = phrase.Because(statement, cause)
	}
	return r.withMigration(t, statement)
}

// withMigration adds the jobs that may make restored data fit a task, if they could run now. orch never runs them
// itself: the restore may be meant to undo that very migration.
func (r *runner) withMigration(t *api.Task, why *api.Phrase) *api.Phrase {
	if !r.kind.Restores || !hasTried(t) {
		return why
	}
	jobs := addJobsBefore(r.view, nil, r.view.Service(t.ServiceId))
	if len(jobs) == 0 || slices.ContainsFunc(jobs, r.cannotRunNow) {
		return why
	}
	advice := phrase.MigrationHint(jobs[0].Id)
	for _, job := range jobs[1:] {
		advice = phrase.ThenRunJob(job.Id, advice)
	}
	return phrase.WithAdvice(why, advice)
}

// addJobsBefore appends the jobs of its own stack that a release runs before a service, in their order.
func addJobsBefore(v state.View, jobs []*api.Service, svc *api.Service) []*api.Service {
	for _, name := range slices.Concat(spec.Needs(svc.GetSpec()), svc.GetSpec().GetUpdate().GetBefore()) {
		job := v.Service(spec.ServiceID(svc.Stack, name))
		isOwnJob := job.GetStack() == svc.Stack && job.Spec.Mode == api.ModeJob && !job.Removed
		if isOwnJob && !slices.Contains(jobs, job) {
			jobs = append(addJobsBefore(v, jobs, job), job)
		}
	}
	return jobs
}

// cannotRunNow reports whether `orch job run` would be refused for a job, or would have to wait.
func (r *runner) cannotRunNow(job *api.Service) bool {
	if state.ActiveRun(job) != nil || r.view.PauseOf(job).Row != nil {
		return true
	}
	return slices.ContainsFunc(job.Spec.DependsOn, func(d *api.Dependency) bool {
		id := spec.ServiceID(job.Stack, d.Service)
		isJob := r.view.Service(id).GetSpec().GetMode() == api.ModeJob
		return !isJob && !slices.ContainsFunc(r.view.TasksOf(id), state.Serving)
	})
}
