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
	if job.Spec.Job.GetSchedule() != "" && v.IsRehearsal() && out.Active == nil {
		out.Reason = phrase.Text(phrase.Rehearsal)
		return out
	}
	if job.Spec.Job.GetSchedule() != "" {
		next, err := reconcile.NextRun(job, now)
		if err == nil && out.Active != nil && next.Before(now) {
			next, err = reconcile.NextRunAfter(job, now)
		}
		if err == nil && !next.IsZero() {
			out.NextAt = timestamppb.New(next)
		}
	}
	if out.Active != nil {
		out.Reason = cmp.Or(waits(v, job), lateText(out.Active))
		return out
	}
	out.Reason = phrase.Text(reconcile.AwaitsTurn(v, job))
	if out.Reason == "" && out.Last.GetOutcome() != api.OutcomeSucceeded {
		out.Reason = phrase.Reason(out.Last)
	}
	out.Reason = cmp.Or(out.Reason, lateText(out.Last))
	return out
}

// waits returns why a task of the job's run doesn't run yet, or waits for its node, or "".
func waits(v state.View, job *api.Service) string {
	for _, t := range v.TasksOf(job.Id) {
		if state.Wanted(t) && t.Status.GetState() < api.TaskState_TASK_STATE_STARTING ||
			state.Live(t) && t.Unreachable && t.Wait != nil {
			return Reason(t)
		}
	}
	return ""
}

func lateText(run *api.JobRun) string {
	if late := api.Late(run); late > 0 {
		return fmt.Sprintf("run %d started %s late", run.Number, span.Format(late))
	}
	return ""
}
