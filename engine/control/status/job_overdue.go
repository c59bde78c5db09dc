package status

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/state"
	"orch/internal/span"
)

// CodeJobOverdue is the code of the problem of a scheduled job whose run takes so long that others are skipped.
const CodeJobOverdue = "job_overdue"

// A run is overdue once it has taken overdueFactor times as long as the longest of the job's recent successful runs,
// and minOverdue more than that run. With fewer than minUsualRuns of those, nothing is known to be usual.
const (
	overdueFactor = 3
	minOverdue    = time.Minute
	minUsualRuns  = 2
)

// overdueRun returns the problem of a scheduled job whose run seems to hang, or nil. tasks are the job's.
func overdueRun(job *api.Service, tasks []*api.Task, now time.Time) *api.ServiceProblem {
	run := state.ActiveRun(job)
	policy := job.Spec.Job
	if run == nil || policy.GetSchedule() == "" || policy.Concurrency == api.ConcurrencyReplace {
		return nil // no run is skipped
	}
	if len(run.Command) > 0 {
		return nil // an operator's own command has no usual time
	}
	usual, isKnown := longestSuccess(job)
	// The task's time counts, and not its run's, which may have waited for a node or an image.
	i := slices.IndexFunc(tasks, func(t *api.Task) bool {
		isRunning := state.Wanted(t) && t.Status.GetState() == api.TaskState_TASK_STATE_RUNNING
		return isRunning && now.Sub(t.Status.StartedAt.AsTime()) > overdueAfter(usual)
	})
	if !isKnown || i < 0 {
		return nil
	}
	firstSkipped, err := reconcile.NextRunAfter(job, run.StartedAt.AsTime())
	if err != nil || firstSkipped.IsZero() || firstSkipped.After(now) {
		return nil
	}
	startedAt := tasks[i].Status.StartedAt.AsTime()
	return &api.ServiceProblem{
		Service: job.Name, Code: CodeJobOverdue, Note: true, // it has no clients that could fail
		Since: timestamppb.New(span.Later(firstSkipped, startedAt.Add(overdueAfter(usual)))),
		Text: fmt.Sprintf("run %d has been running for %s, so scheduled runs are skipped; its recent successful runs "+
			"took at most %s", run.Number, span.Coarse(now.Sub(startedAt)), span.Format(roundUp(usual))),
		Advice: fmt.Sprintf("read `orch logs %s`; if it hangs, run `orch job cancel %[1]s`, and give the job a "+
			"shorter `timeout`", job.Id),
	}
}

func overdueAfter(usual time.Duration) time.Duration {
	return max(overdueFactor*usual, usual+minOverdue)
}

func roundUp(d time.Duration) time.Duration { return d.Truncate(time.Second) + time.Second }

// longestSuccess returns how long the longest of a job's recent successful runs took.
func longestSuccess(job *api.Service) (longest time.Duration, isKnown bool) {
	count := 0
	for _, run := range job.EndedRuns {
		hasDoneItsWork := run.Outcome == api.OutcomeSucceeded && run.Attempts > 0 && len(run.Command) == 0
		if hasDoneItsWork {
			longest = max(longest, run.EndedAt.AsTime().Sub(run.StartedAt.AsTime()))
			count++
		}
	}
	return longest, count >= minUsualRuns
}
