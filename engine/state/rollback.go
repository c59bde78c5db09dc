package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// Rollbacks are of two kinds, which engine/control/DESIGN.md compares:
//   - An automatic rollback follows a failure. The failed release and its rollouts turn around: their phase becomes
//     PhaseRollback, and each rollout returns to its From.
//   - An operator's rollback is a new release that declares earlier specs. Its rollouts move forward, to their To.
//
// An operator's rollback is recognized by its pace. With PacePolicy, the engine replaces the tasks as the service's
// rollback policy says, and with PaceNow all at once. Such rollouts are Plain. With PaceStrategy, the service's usual
// strategy runs.
//
// If release 5 takes the whole stack back to release 3, its Repeats is 3. If it only takes web back, its Origins are
// {"web": 3}.

// PacesRollbacks is the command set since which rollbacks have a pace, and automatic ones may keep a service.
const PacesRollbacks = 12

// PaceOf returns the pace at which a release rolls a service back, or "" if it doesn't. r may be nil.
func PaceOf(r *api.Release, service string) string {
	if len(r.GetOrigins()) > 0 && r.Origins[service] == 0 {
		return "" // it only rolls back other services
	}
	return r.GetPace()
}

// isRollbackOf reports whether a release is an operator's rollback that includes a service.
func isRollbackOf(r *api.Release, service string) bool { return PaceOf(r, service) != "" }

func skipsStrategy(pace string) bool { return pace == api.PacePolicy || pace == api.PaceNow }

// SkipsTurn reports whether a service goes back without waiting for jobs and for the updates of others. r may be nil.
func SkipsTurn(r *api.Release, service string) bool {
	pace := PaceOf(r, service)
	if pace == "" {
		return false
	}
	// A rollback of web alone changes no other service. So the release's other steps, including its jobs, only continue
	// an update that it has interrupted, and the earlier version of web doesn't need them.
	isOfSingleServices := len(r.Origins) > 0
	return pace == api.PaceNow || isOfSingleServices
}

// OnFailure returns what a release does when a step fails. Undoing a rollback would bring the bad release back.
func OnFailure(r *api.Release) string {
	if r.Pace != "" {
		return api.OnFailureContinue
	}
	return r.Spec.OnFailure
}

// IsGoingBack reports whether the engine, and not a strategy, returns a rollout's service to a version that it has had.
// That covers both kinds of rollback. It is false for nil.
func IsGoingBack(r *api.Rollout) bool { return r.GetPlain() || r.GetPhase() == api.PhaseRollback }

// IsRushingBack reports whether a rollout is in progress, and starts all tasks of an earlier version at once.
func IsRushingBack(r *api.Rollout) bool { return r.GetPlain() && r.Hurried && r.Outcome == "" }

// RollbackPolicy returns the policy for returning to s.
func RollbackPolicy(s *api.ServiceSpec) *api.RolloutPolicy {
	if p := s.GetRollback(); p != nil {
		return p
	}
	return &api.RolloutPolicy{Parallelism: s.GetUpdate().GetParallelism(), Order: s.GetUpdate().GetOrder()}
}

// targetRelease returns the number of the release to which the rollback r returns a service.
func targetRelease(r *api.Release, service string) uint64 {
	if origin := r.Origins[service]; origin > 0 {
		return origin
	}
	return r.Repeats
}

// SkipsJob reports whether the operator's rollback r doesn't run a job, because the job is declared to skip rollbacks.
func (v View) SkipsJob(r *api.Release, job string) bool {
	target := targetRelease(r, job)
	if !v.hasJobSettingSince(r, target, job, (*api.JobPolicy).GetSkipsRollbacks) {
		return false
	}
	return !v.mayLackWork(r.Stack, job, target) // such a rollback really goes forward, and needs its migration
}

// remembersDataRollbacks is the command set since which a rollback of the data still counts after later releases.
const remembersDataRollbacks = 14

// mayLackWork reports whether a stack's data may lack the work that a job does in the release target.
func (v View) mayLackWork(stack, job string, target uint64) bool {
	stable := v.Release(stack, v.Stack(stack).GetStableRelease())
	if stable == nil {
		return false
	}
	if target > stable.Number { // it is newer than the last success, so its migrations may not have run
		return true
	}
	if v.Cluster().GetVersion() < remembersDataRollbacks {
		return undoesWorkOf(stable, target)
	}
	return v.isWorkStillUndone(stack, job, target)
}

// undoesWorkOf reports whether r has taken the data back past a release. If release 5 takes it back to release 2, the
// work of 3 and 4 is undone. Data only goes back with the whole stack, so Origins don't matter.
func undoesWorkOf(r *api.Release, release uint64) bool {
	isDataRollback := TakesDataBack(r) && r.Repeats > 0 // and not a rename
	return isDataRollback && r.Repeats < release && release < r.Number
}

// isWorkStillUndone reports whether the data was taken back past the release target, and no release has redone a job's
// work since. A release that leaves the job as it is, such as a scale, hasn't. Nor has a rollback to before target.
func (v View) isWorkStillUndone(stack, job string, target uint64) bool {
	isUndone := false
	previous := "" // the job's version before r
	for _, r := range v.Releases(stack) {
		if r.Outcome != api.OutcomeSucceeded && !TakesDataBack(r) { // data goes back whatever the outcome
			continue
		}
		version := previous
		if s := spec.Find(r.Spec.Services, job); s != nil {
			version = spec.Version(s.Task)
		}
		returnsTo := targetRelease(r, job)
		staysBeforeTarget := returnsTo > 0 && returnsTo < target
		if TakesDataBack(r) {
			isUndone = undoesWorkOf(r, target)
		} else if version != previous && !staysBeforeTarget {
			isUndone = false
		}
		previous = version
	}
	return isUndone
}

// JobsAfterRollback returns the jobs in a service's `after` that run when the rollback r skips its strategy.
func (v View) JobsAfterRollback(r *api.Release, s *api.ServiceSpec) (jobs []string) {
	target := targetRelease(r, s.Name)
	for _, job := range s.GetUpdate().GetAfter() {
		if v.hasJobSettingSince(r, target, job, (*api.JobPolicy).GetFollowsRollbacks) && !v.SkipsJob(r, job) {
			jobs = append(jobs, job)
		}
	}
	return jobs
}

// hasJobSettingSince reports whether a job has a setting in the rollback r, or in any release since its target. If
// release 4 has added that a migration skips rollbacks, that also holds for a rollback to release 3, whose spec doesn't
// say so.
func (v View) hasJobSettingSince(r *api.Release, target uint64, job string, setting func(*api.JobPolicy) bool) bool {
	hasSetting := func(release *api.Release) bool { return setting(spec.Find(release.Spec.Services, job).GetJob()) }
	if hasSetting(r) {
		return true
	}
	if target == 0 { // r names no target for this service
		return false
	}
	return slices.ContainsFunc(v.Releases(r.Stack), func(later *api.Release) bool {
		return later.Number > target && hasSetting(later)
	})
}

// rollBackJob adjusts a job that the rollback r has just declared. action is what its step would do in an ordinary
// release, such as ActionRun. It returns that, or for a skipped job ActionChange, whose step is done at once.
func (w *writer) rollBackJob(r *api.Release, name, action string) string {
	job := shallowService(w.Service(spec.ServiceID(r.Stack, name)))
	if !isStartedByReleases(job.Spec.Job) {
		return action
	}
	job.Tolerated = true // an old migration may refuse the newer schema, which must not hold up the rollback
	hasYetToRun := DeclaredRun(job).GetVersion() != job.Version
	if w.SkipsJob(r, name) && hasYetToRun {
		if run := ActiveRun(job); run != nil {
			// The reason names the release that was the newest until r, even if an earlier one has started the run.
			recordRun(job, w.endRun(job.Id, run, api.OutcomeCancelled, phrase.ReleaseRolledBack(r.Number-1)))
		}
		// Record a run of this version as succeeded without running it, so that the control loop starts none.
		run := NewRun(job, api.TriggerRelease, w.now)
		setRun(job, w.endRun(job.Id, run, api.OutcomeSucceeded, phrase.SkippedInRollback))
		action = api.ActionChange
	}
	w.put(serviceTable, job)
	return action
}
