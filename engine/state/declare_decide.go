package state

import "orch/engine/api"

// What a release does to one service. The names in brackets are transcripts in engine/simulate/simtest/testdata.
//
// A release has a step for each service that it has to wait for, or to undo if it fails. The step's action says what
// the release waits for:
//   - ActionCreate, ActionScale: the service's tasks to be ready.
//   - ActionRollout: the end of the service's rollout.
//   - ActionReload: the tasks to reload their files.
//   - ActionRun: the job's run.
//   - ActionChange: nothing. The step only exists so that a rollback undoes the change.

// declaration compares a service as a release declares it with the service as it is. It is the input of decideUpdate.
type declaration struct {
	fresh     bool // there is nothing to update: the service is new, removed or stopped, or changes its mode
	stopped   bool // its stack is stopped
	job       bool
	onDemand  bool // a job that only operators start
	scheduled bool // a job that its schedule starts

	// The rest is known only for a service that isn't fresh.
	newVersion bool // its tasks differ
	unchanged  bool // nothing differs
	recounted  bool // its number of replicas differs, or the bounds of its autoscale do
	grows      bool // it gets more replicas
	revised    bool // it has its stable version, but files that its tasks reload differ
	rerun      bool // a job that has failed, and that its playbook declares again

	// These describe the service's newest rollout, which may have ended. All are false if it has none.
	open       bool // it is under way or halted, and isn't rolling back
	begun      bool // it has started its first op, which gives the service its version
	sameTarget bool // it leads to the declared version
	stalled    bool // it is halted or has failed
	unstarted  bool // it has stalled before any slot got a version, and the service is unproven
	rolledOut  bool // it has succeeded
	overtakes  bool // an operator's rollback interrupts it, or it is rolling back and may yet turn forward again

	judged   bool // the command set is judgesAll or later; older entries must keep getting fewer steps
	unproven bool // no release with this service has succeeded yet
	ahead    bool // it is unchanged, but differs from what the last successful release declared
}

// updateKind is how the rows of a service change.
type updateKind int

const (
	createRow    updateKind = iota // create the service, in the place of the old one if there is one
	replaceJob                     // set a job's spec and version
	joinRollout                    // hand the open rollout to this release, with the declared spec
	startRollout                   // start a rollout, which supersedes the open one
	adoptRollout                   // hand the completed rollout to this release
	setSpec                        // set the spec; no task is replaced
	keepSpec                       // only note the release
)

// update is what a release does to a service.
type update struct {
	kind        updateKind
	action      string // of the release's step; "" if the release has nothing to wait for
	dropRollout bool   // end the open rollout first
}

// decideUpdate returns what a release does to a service. Apply depends on it, so its result for an existing command
// set must never change.
func decideUpdate(d declaration) update {
	// Declaring a halted or failed version again is how an operator retries it. A release that changes the count
	// isn't that: `orch scale` would roll out a version that is known to fail [scale_after_a_failure_that_continued].
	// A service whose first rollout has started no task has nothing to scale, and would wait for ever.
	retry := d.stalled && (!d.recounted || d.unstarted)
	switch {
	case d.fresh && (d.stopped || d.onDemand):
		// There are no tasks to replace, and a job on demand starts none to wait for [stop_and_start].
		return update{kind: createRow}
	case d.fresh:
		// A scheduled job gets this step too, but counts as converged without a run.
		return update{kind: createRow, action: api.ActionCreate}
	case d.job:
		return update{kind: replaceJob, action: jobAction(d)}
	case d.overtakes:
		// The unfinished rollout can't be joined, even if it leads to the same version: an operator's rollback has its
		// own pace [rollback_overtakes], and an automatic one may still turn around (mayGiveUpRollback).
		return update{kind: startRollout, action: api.ActionRollout}
	case d.open && d.sameTarget && !retry:
		// The service is scaled, or another one is changed, in the middle of a rollout. The service has the version
		// already, so the release would succeed at once, while that rollout can still fail [release_joins_a_rollout].
		return update{kind: joinRollout, action: api.ActionRollout}
	case d.newVersion || retry:
		return update{kind: startRollout, action: api.ActionRollout}
	}
	u := decideInPlace(d)
	// The version was changed and changed back while its rollout waited for its turn. The service still has the old
	// version, so nothing seems to differ, but that rollout would stay open, for a version that is no longer declared
	// [superseded_before_its_turn]. An open rollout that has begun has given the service its version, so the cases
	// above have joined or replaced it.
	u.dropRollout = d.open && !d.begun
	return u
}

// jobAction returns the step of a job that exists already. A release runs only a new version, and only if neither a
// schedule nor an operator decides when: otherwise each release would repeat a migration, or start a nightly backup.
// A playbook also retries a job that has failed [release_retries_a_job].
func jobAction(d declaration) string {
	switch {
	case d.newVersion && !d.scheduled && !d.onDemand, d.rerun:
		return api.ActionRun
	case d.unchanged:
		return ""
	}
	return api.ActionChange
}

// decideInPlace is decideUpdate for a service that keeps its version.
func decideInPlace(d declaration) update {
	kind := setSpec
	if d.unchanged {
		kind = keepSpec
	}
	switch {
	case d.revised:
		// A secret with on_change has a new value, which is no part of the version. The step lets tasks reload it in
		// batches, and lets the release fail if they can't [secret_reloaded].
		return update{kind: setSpec, action: api.ActionReload}
	case d.judged && d.unproven:
		// The first release failed or was superseded, and the service is declared again. Without a step, this release
		// would succeed at once although no task is ready [monitor_declared_again].
		return update{kind: kind, action: api.ActionCreate}
	case d.judged && d.ahead && d.rolledOut:
		// A superseded release has updated this service. If this release fails elsewhere, the service has to go back
		// too, or the stack ends as a mix that no release declared [superseded_and_rolled_back].
		return update{kind: adoptRollout, action: api.ActionRollout}
	case d.judged && d.ahead:
		// A superseded release has changed this service without a rollout. The step lets a rollback undo that too.
		return update{kind: keepSpec, action: api.ActionChange}
	case d.unchanged:
		return update{kind: keepSpec}
	case d.judged && d.grows:
		// The new tasks may find no room, or crash. A plain change would succeed before that shows [monitor_scale].
		return update{kind: setSpec, action: api.ActionScale}
	}
	return update{kind: setSpec, action: api.ActionChange}
}
