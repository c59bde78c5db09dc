package state

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// A job's row has its runs in three fields. Run is the newest run, and EndedRuns is the history. DeclaredRun is only
// set while Run is an operator's, and then has the last run that no operator started.
//
// For example, a release runs a migration as run 1, and an operator later starts run 2 with another command. Releases
// and dependents still go by run 1, so a failure of run 2 holds up nothing.

// keptRuns is how many ended runs of each job are kept for `orch job history`.
const keptRuns = 20

// keepsRuns is the command set since which ended runs are kept, and operators can start runs. Since then, Apply ignores
// a change by the control loop if an operator has started or cancelled a run first; see canFollow.
const keepsRuns = 7

// followsCron is the command set since which schedules may have all spellings of crontab(5), and a job records when its
// schedule has changed.
const followsCron = 11

// noteSchedule records in svc, which replaces old, whether this entry changes its schedule or time zone. No run is due
// for a time before that change.
func (w *writer) noteSchedule(old, svc *api.Service) {
	before, after := old.Spec.GetJob(), svc.Spec.GetJob()
	svc.ScheduleChangedAt = old.ScheduleChangedAt
	hasChanged := before.GetSchedule() != after.GetSchedule() || before.GetTimeZone() != after.GetTimeZone()
	if w.set >= followsCron && hasChanged {
		svc.ScheduleChangedAt = w.now
	}
}

// carryOverJobMarks copies to job the marks of the row old that last until its version or its schedule changes.
func (w *writer) carryOverJobMarks(old, job *api.Service) {
	job.Tolerated = old.Tolerated && old.Version == job.Version // see rollBackJob
	w.noteSchedule(old, job)
}

// isStartedByReleases reports whether releases start the runs of a job, and not a schedule or only operators.
func isStartedByReleases(job *api.JobPolicy) bool {
	return job.GetSchedule() == "" && !job.GetOnDemand()
}

// DeclaredRun returns the newest run of a job that its playbook asked for, not an operator, or nil. Its release and the
// services that wait for the job depend on this one.
func DeclaredRun(job *api.Service) *api.JobRun {
	if job.GetRun().GetTrigger() == api.TriggerOperator {
		return job.DeclaredRun
	}
	return job.GetRun()
}

// ActiveRun returns the run of a job that is in progress, or nil.
func ActiveRun(job *api.Service) *api.JobRun {
	if run := job.GetRun(); run != nil && run.Outcome == "" {
		return run
	}
	return nil
}

// ChangedRuns returns the runs of a job that have started, ended or were missed between two states of its row, oldest
// first. One entry may end a run and start the next one.
func ChangedRuns(before, after *api.Service) []*api.JobRun {
	previous, newest := before.GetRun(), after.Run
	if newest == nil {
		return nil
	}
	if previous.GetNumber() == newest.Number && previous.GetOutcome() == newest.Outcome {
		return nil
	}
	var changed []*api.JobRun
	for _, run := range after.EndedRuns {
		wasActive := run.Number == ActiveRun(before).GetNumber()
		if wasActive && run.Number < newest.Number {
			changed = append(changed, run)
		}
	}
	return append(changed, newest)
}

// NewRun returns the next run of a job.
func NewRun(job *api.Service, trigger string, now *timestamppb.Timestamp) *api.JobRun {
	run := &api.JobRun{Number: job.Run.GetNumber() + 1, Version: job.Version, StartedAt: now, Trigger: trigger}
	if d := job.Spec.Job.GetTimeout().AsDuration(); d > 0 {
		run.Deadline = timestamppb.New(now.AsTime().Add(d))
	}
	return run
}

// EndRun returns a run of a job with its outcome, and what is known of its tasks.
func EndRun(
	v View, job string, run *api.JobRun, outcome string, reason *api.Phrase, now *timestamppb.Timestamp,
) *api.JobRun {
	run = proto.CloneOf(run)
	run.Outcome = outcome
	run.Reason = ""
	run.ReasonPhrase = reason
	run.EndedAt = now
	var lastFailed *api.Task
	for _, t := range v.TasksOf(job) {
		if t.Run != run.Number {
			continue
		}
		run.Attempts++
		if t.Status.GetState() != api.TaskState_TASK_STATE_FAILED {
			continue
		}
		if lastFailed == nil || stateSince(t).After(stateSince(lastFailed)) {
			lastFailed = t
		}
	}
	if outcome != api.OutcomeSucceeded {
		run.ExitCode = lastFailed.GetStatus().GetExitCode()
	}
	return run
}

// endRun is EndRun for a run that Apply ends. It stores the reason in the form that the entry's command set requires.
func (w *writer) endRun(job string, run *api.JobRun, outcome string, reason *api.Phrase) *api.JobRun {
	run = EndRun(w.View, job, run, outcome, nil, w.now)
	run.Reason, run.ReasonPhrase = w.textOrPhrase(reason)
	return run
}

// setRun makes run the newest one of a job, and records it once it has ended.
func setRun(job *api.Service, run *api.JobRun) {
	// The field DeclaredRun only holds the declared run while an operator's run takes its place. It stays as it is if
	// one run of an operator follows another.
	switch {
	case run.Trigger != api.TriggerOperator:
		job.DeclaredRun = nil
	case job.Run.GetTrigger() != api.TriggerOperator:
		job.DeclaredRun = job.Run
	}
	job.Run = run
	if run.Outcome != "" {
		recordRun(job, run)
	}
}

// recordRun adds a run that has ended to the history of a job.
func recordRun(job *api.Service, run *api.JobRun) {
	all := append(slices.Clone(job.EndedRuns), run)
	job.EndedRuns = all[max(len(all)-keptRuns, 0):]
}

// canFollow reports whether next may replace a job's newest run, which may be nil. A run in progress can only be
// replaced by its own end, and any other only by the run after it.
func canFollow(run, next *api.JobRun) bool {
	if run == nil || run.Outcome != "" {
		return next.Number == run.GetNumber()+1
	}
	// An operator and the control loop may each have started a run with this number, so compare their starts too.
	return next.Number == run.Number && next.Outcome != "" && proto.Equal(next.StartedAt, run.StartedAt)
}

func (w *writer) startRun(c *api.StartRun) error {
	old, err := w.job(c.GetServiceId())
	if err != nil {
		return err
	}
	if w.Stack(old.Stack).GetStopped() {
		return refuse(InUse, "job %q can't run, as its stack is stopped: `orch stack start %s` first",
			old.Id, old.Stack)
	}
	job := shallowService(old)
	if run := ActiveRun(job); run != nil {
		if job.Spec.Job.GetConcurrency() != api.ConcurrencyReplace {
			return refuse(InUse, "run %d of job %q is still in progress: wait for its end, or `orch job cancel %s`",
				run.Number, job.Id, job.Id)
		}
		setRun(job, w.endRun(job.Id, run, api.OutcomeCancelled, phrase.ReplacedByRunOf(c.By)))
	}
	run := NewRun(job, api.TriggerOperator, w.now)
	run.By, run.Command = c.By, c.Command
	setRun(job, run)
	w.put(serviceTable, job)
	return nil
}

func (w *writer) cancelRun(c *api.CancelRun) error {
	old, err := w.job(c.GetServiceId())
	if err != nil {
		return err
	}
	run := ActiveRun(old)
	if run == nil {
		return refuse(InUse, "no run of job %q is in progress", old.Id)
	}
	job := shallowService(old)
	setRun(job, w.endRun(job.Id, run, api.OutcomeCancelled, phrase.CancelledBy(c.By)))
	w.put(serviceTable, job)
	return nil
}

// job returns the job of that id, or a refusal.
func (w *writer) job(id string) (*api.Service, error) {
	switch job := w.Service(id); {
	case job == nil || job.Removed:
		return nil, refuse(NotFound, "there is no job %q", id)
	case job.Spec.GetMode() != api.ModeJob:
		return nil, refuse(Invalid, "%q is a service, not a job: its tasks run all the time", id)
	default:
		return job, nil
	}
}
