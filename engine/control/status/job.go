package status

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// Job returns the status of a job, without the list of its runs.
func Job(v state.View, job *api.Service, now time.Time) *api.JobStatus {
	out := &api.JobStatus{Id: job.Id, Policy: job.Spec.Job, Active: state.ActiveRun(job)}
	if n := len(job.EndedRuns); n > 0 {
		out.Last = job.EndedRuns[n-1]
	} else if job.Run.GetOutcome() != "" { // an engine of command set 6 ended it
		out.Last = job.Run
	}
	if v.Stack(job.Stack).GetStopped() {
		out.Reason = "its stack is stopped"
		return out
	}
	// A rehearsal is a cluster that was restored only as a test. It runs no schedules.
	if job.Spec.Job.GetSchedule() != "" && v.IsRehearsal() && out.Active == nil {
		out.Reason = phrase.Text(phrase.Rehearsal)
		return out
	}
	if job.Spec.Job.GetSchedule() != "" {
		out.NextAt = nextRunAt(job, now)
	}
	if out.Active != nil {
		out.Reason = activeReason(v, job, out.Active)
	} else {
		out.Reason = idleReason(v, job, out.Last)
	}
	return out
}

// nextRunAt returns when a scheduled job runs next, or nil.
func nextRunAt(job *api.Service, now time.Time) *timestamppb.Timestamp {
	next, err := reconcile.NextRun(job, now)
	if err == nil && state.ActiveRun(job) != nil && next.Before(now) { // times that pass during a run are skipped
		next, err = reconcile.NextRunAfter(job, now)
	}
	// An invalid schedule is refused when it is declared, so there is no error to report here.
	if err != nil || next.IsZero() {
		return nil
	}
	return timestamppb.New(next)
}

// activeReason returns what a task of the run in progress waits for, or else that the run has an earlier version or was
// late, or "".
func activeReason(v state.View, job *api.Service, run *api.JobRun) string {
	note := cmp.Or(finishingRunText(v, job), lateText(run))
	for _, t := range v.TasksOf(job.Id) {
		awaitsStart := state.Wanted(t) && t.Status.GetState() < api.TaskState_TASK_STATE_STARTING
		// awaitsNode finds a task on a node that is down, which may hold the run up even while it is being stopped.
		if awaitsStart || (state.Live(t) && awaitsNode(t)) {
			return cmp.Or(Reason(t), note)
		}
	}
	return note
}

// finishingRunText returns that the run in progress of a job has outlasted a release, or "".
func finishingRunText(v state.View, job *api.Service) string {
	if !v.IsFinishingRun(job) || v.Stack(job.Stack).GetStopped() {
		return ""
	}
	return fmt.Sprintf("its run finishes on the old version: `orch job cancel %s` ends it", job.Id)
}

// idleReason returns what keeps a job from running, or else what went wrong with its last run, or "". last may be nil.
func idleReason(v state.View, job *api.Service, last *api.JobRun) string {
	if why := reconcile.AwaitsTurn(v, job); why != nil {
		return phrase.Text(why)
	}
	if why := phrase.Reason(last); why != "" && last.GetOutcome() != api.OutcomeSucceeded {
		return why
	}
	return lateText(last)
}

func lateText(run *api.JobRun) string {
	if late := api.Late(run); late > 0 {
		return fmt.Sprintf("run %d started %s late", run.Number, span.Format(late))
	}
	return ""
}
