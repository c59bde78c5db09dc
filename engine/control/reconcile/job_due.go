package reconcile

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec/hours"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// dueRun returns the run that starts now, or nil. A run with an outcome is one that was missed.
func (s *service) dueRun() *api.JobRun {
	policy := s.svc.Spec.Job
	// A job on demand is only started by rollouts and operators. Any other job waits for its step of the release.
	if policy.GetOnDemand() || s.whyNotItsTurn() != nil {
		return nil
	}
	if s.isJobHalted() || s.isJobDataRewinding() || s.isPaused() {
		return nil // its data is being moved or restored
	}
	if policy.GetSchedule() == "" { // it runs once for each version
		if run := state.DeclaredRun(s.svc); run != nil && run.Version == s.svc.Version {
			return nil
		}
		return state.NewRun(s.svc, api.TriggerRelease, stamp(s.now))
	}
	return s.dueScheduledRun()
}

// dueScheduledRun is dueRun for a job with a schedule.
func (s *service) dueScheduledRun() *api.JobRun {
	next := s.dueAt()
	if next.IsZero() || s.now.Before(next) {
		return nil
	}
	// A task of an earlier run may still be running on a node that is down. awaitsTimeout notes when to plan again.
	if s.awaitsTimeout() {
		return nil
	}
	if s.awaitsRecovery() {
		s.wakeAt(s.now.Add(recoveryInterval))
		return nil
	}
	run := state.NewRun(s.svc, api.TriggerSchedule, stamp(s.now))
	run.DueAt = stamp(next)
	maxDelay := s.svc.Spec.Job.GetStartingDeadline()
	if maxDelay != nil && s.now.Sub(next) > maxDelay.AsDuration() {
		run.Outcome = api.OutcomeMissed
		run.ReasonPhrase = phrase.StartedTooLate(maxDelay.AsDuration())
		run.StartedAt = nil
		run.Deadline = nil
		// NextRun continues from this end. So it skips all times that are too late, but none that may still start.
		run.EndedAt = stamp(s.now.Add(-maxDelay.AsDuration()))
	}
	return run
}

// recoveryInterval is how often a job that awaits a recovery looks again. It has to poll, because the change of a
// volume only causes plans for the services that mount it.
const recoveryInterval = 5 * time.Second

// awaitsRecovery reports whether the cluster was restored, and data of the job's stack has yet to come back from its
// backup. Scheduled runs are late until then, as during the outage: they would act on a stack that is only half there.
func (s *service) awaitsRecovery() bool {
	return slices.ContainsFunc(s.view.VolumesOf(s.svc.Stack), func(row *api.Volume) bool {
		// Restored marks a copy from before the restore. A PerNode volume is only used by global services, and never
		// moves.
		if !row.Restored || row.InTrash() || row.PerNode {
			return false
		}
		isNodeGone := s.view.Node(row.NodeId) == nil
		return isNodeGone && len(s.view.VolumeUsers(row)) > 0 && len(s.view.BackupsOf(row.Id)) > 0
	})
}

// dueAt returns when the job is due next, and asks for a plan at that time. It returns zero in a rehearsal, which is a
// cluster that was restored only as a test, and runs no schedules.
func (s *service) dueAt() time.Time {
	if s.view.IsRehearsal() {
		return time.Time{}
	}
	next, err := NextRun(s.svc, s.now)
	if err != nil {
		return time.Time{} // refused when it was declared
	}
	if s.now.Before(next) {
		s.wakeAt(next)
	}
	return next
}

// isReplacedByNextRun reports whether the run in progress makes way for the next one, which is due.
func (s *service) isReplacedByNextRun() bool {
	if s.svc.Spec.Job.GetConcurrency() != api.ConcurrencyReplace || s.svc.Spec.Job.GetSchedule() == "" {
		return false
	}
	next := s.dueAt()
	return !next.IsZero() && !s.now.Before(next)
}

// NextRun returns when a scheduled job is due next, in its time zone: after the start of its newest run, and after its
// end. The time has passed if the run could not start yet, or if the newest run is still in progress.
func NextRun(job *api.Service, now time.Time) (time.Time, error) {
	from := job.CreatedAt.AsTime()
	if job.Run != nil {
		from = job.Run.StartedAt.AsTime() // 1970 for a missed run, which only has an end
		if e := job.Run.EndedAt; e != nil && e.AsTime().After(from) {
			from = e.AsTime()
		}
	}
	next, err := timesOf(job, now)
	if err != nil {
		return time.Time{}, err
	}
	// The last run is dated far in the future, so the clock was wrong then. Like cron, the job follows the corrected
	// clock, starting with the current minute.
	if state.IsMisdated(from, now) {
		from = now.Add(-time.Minute)
	}
	return next(from), nil
}

// NextRunAfter returns when a scheduled job is due next after a time.
func NextRunAfter(job *api.Service, from time.Time) (time.Time, error) {
	next, err := timesOf(job, from)
	if err != nil {
		return time.Time{}, err
	}
	return next(from), nil
}

// timesOf returns a function that returns the first time of a job's schedule after another time, in its time zone. A
// schedule has no times before the release that set it.
func timesOf(job *api.Service, now time.Time) (next func(time.Time) time.Time, err error) {
	zone, err := hours.Zone(job.Spec.Job.GetTimeZone())
	if err != nil {
		return nil, err
	}
	times, err := state.ScheduleOf(job)
	if err != nil {
		return nil, err
	}
	return func(from time.Time) time.Time {
		if changed := job.ScheduleChangedAt.AsTime(); from.Before(changed) && !state.IsMisdated(changed, now) {
			from = changed
		}
		return times.Next(from.In(zone))
	}, nil
}

// maxSkipped is how many skipped runs are counted at most.
const maxSkipped = 1000

// countSkipped returns how many scheduled runs were due while a run was in progress. With concurrency "replace", a run
// that is due cancels the other one instead of being skipped.
func (s *service) countSkipped(run *api.JobRun) (n uint32) {
	if s.svc.Spec.Job.GetSchedule() == "" || s.svc.Spec.Job.GetConcurrency() == api.ConcurrencyReplace {
		return 0
	}
	next, err := timesOf(s.svc, s.now)
	if err != nil {
		return 0 // refused when it was declared
	}
	for at := next(run.StartedAt.AsTime()); !at.IsZero() && !at.After(s.now) && n < maxSkipped; at = next(at) {
		n++
	}
	return n
}
