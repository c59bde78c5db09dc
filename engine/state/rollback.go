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
	// If only single services are rolled back, the other steps are updates that were already in progress.
	return pace == api.PaceNow || len(r.Origins) > 0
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
	if v.isAheadOfData(r.Stack, target) {
		return false // the rollback really goes forward, so the data may lack the job's work
	}
	return v.hasJobSettingSince(r, target, job, (*api.JobPolicy).GetSkipsRollbacks)
}

// isAheadOfData reports whether a release is newer than the one that a stack's data is known to fit.
func (v View) isAheadOfData(stack string, release uint64) bool {
	stable := v.Release(stack, v.Stack(stack).GetStableRelease())
	if stable == nil {
		return false
	}
	if release > stable.Number { // it is newer than the last success, so its migrations may not have run
		return true
	}
	// If release 5 has taken the data back to release 2, the work of releases 3 and 4 is undone.
	if TakesDataBack(stable) && stable.Repeats > 0 {
		return stable.Repeats < release && release < stable.Number
	}
	return false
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

// rollBackJob adjusts a job that the rollback r has just declared, and returns the action that its step has instead.
func (w *writer) rollBackJob(r *api.Release, name, action string) string {
	job := shallowService(w.Service(spec.ServiceID(r.Stack, name)))
	if !isStartedByReleases(job.Spec.Job) {
		return action
	}
	job.Tolerated = true // an old migration may refuse the newer schema, which must not hold up the rollback
	isDue := DeclaredRun(job).GetVersion() != job.Version
	if w.SkipsJob(r, name) && isDue {
		if run := ActiveRun(job); run != nil {
			// r is the rollback itself, so the reason names the release before it.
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

// adjustRollbackTarget changes where the new rollout next returns to if it fails. That is usually the stable version,
// which won't do around a rollback: it may be the rollout's own target, or the bad version that the service is leaving.
//
// For example, v1 is stable, v2 serves but has a bug, and an operator rolls back before v2's release has ended. If v1
// no longer starts, the service has to return to v2.
//
// old is the service before this release, and current its rollout before next superseded it, or nil. pace is empty
// unless next is part of an operator's rollback.
func (w *writer) adjustRollbackTarget(next *api.Rollout, old *api.Service, current *api.Rollout, pace string) {
	returnTo := func(s *api.ServiceSpec, version string, release uint64) {
		next.From = s
		next.FromVersion = version
		next.FromRelease = release
	}
	isRollback := pace != ""
	if isRollback && old.Version != next.ToVersion && w.servesEverywhere(old, old.Version) {
		// If the earlier version no longer starts, the service returns to the one that serves now.
		returnTo(old.Spec, old.Version, old.Release)
		return
	}
	if !isUnfinished(current) {
		return // next interrupts no rollout that is in progress or halted, so the usual target stays
	}
	switch {
	case current.Kept || mayGiveUpRollback(current):
		// current was being rolled back, but its old version has failed on the service's data, or still may. Its new
		// version had served in all slots before that (HasRun).
		returnTo(current.To, current.ToVersion, current.Release)
	case !isRollback && current.Plain && current.Phase == api.PhaseForward:
		// An ordinary release interrupts an operator's rollback. Its failure must not bring the bad version back.
		returnTo(current.To, current.ToVersion, current.Release)
	case current.FromRelease > 0:
		// Only this function sets FromRelease. So it has adjusted the target of current, and next inherits that.
		returnTo(current.From, current.FromVersion, current.FromRelease)
	}
}

// mayGiveUpRollback reports whether an automatic rollback is in progress that may yet be given up. That is so if the
// new version has worked (HasRun) and writes to exclusive data, which it may have migrated beyond what the old one
// reads.
func mayGiveUpRollback(r *api.Rollout) bool {
	isRollingBack := r.Phase == api.PhaseRollback && r.Outcome == ""
	return isRollingBack && r.HasRun && spec.Exclusive(r.To.GetTask()) != ""
}

// servesEverywhere reports whether a service has slots, and a version serves in each of them.
func (v View) servesEverywhere(svc *api.Service, version string) bool {
	serves := func(t *api.Task) bool { return t.Version == version && Serving(t) }
	for slot, tasks := range v.SlotTasks(svc.GetId()) {
		if Declared(slot) && !slices.ContainsFunc(tasks, serves) {
			return false
		}
	}
	return v.Declared(svc.GetId()) > 0
}

// stopCanaries stops the surges of a rollout that is being superseded, if that rollout splits the traffic. The
// split ends with the rollout, so a canary with 5% would otherwise get a full share until the next entry. The surges
// are left alone unless the old version serves in every slot. r may be nil.
func (w *writer) stopCanaries(svc *api.Service, r *api.Rollout) {
	if w.set < PacesRollbacks || !TrafficOf(r).Steered || !w.servesEverywhere(svc, r.FromVersion) {
		return
	}
	for _, t := range w.TasksOf(svc.Id) {
		if Wanted(t) && w.Slot(t.SlotId).GetGroup() != "" { // only the slots of a surge have a group
			w.changeTask(&api.TaskChange{
				Id: t.Id, Desired: api.TaskDesired_TASK_DESIRED_STOP, StopReasonPhrase: phrase.NewerRelease,
			})
		}
	}
}

// giveUpRollback gives up the rollback of r, which the caller has copied: its service returns to the new version. The
// rollout turns forward again without its strategy, and the new generation voids what was planned for the rollback.
func (w *writer) giveUpRollback(r *api.Rollout) {
	r.Phase = api.PhaseForward
	r.Plain = true
	r.Kept = true
	r.Policy = RollbackPolicy(r.To)
	r.Generation++
	w.beginRollout(r)
}
