package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// Which older releases a stack keeps: those that a rollback may choose, and those by which its next deployment can tell
// what operators have changed since the last.

// The command sets since which those releases are kept.
const (
	keepsDeployments = 14
	keepsVersions    = 15
)

// releasesForRollbacks returns the numbers of the releases that have brought the newest keptReleases versions that
// worked. So neither scaling nor failed deployments push out the way back. all has the oldest release first.
func releasesForRollbacks(all []*api.Release) (numbers []uint64) {
	// A deployment doesn't always succeed itself. If a scale supersedes it, the scale shows that its version works.
	var proof *api.Release
	versions := 0
	for _, r := range slices.Backward(all) {
		if r.Outcome == api.OutcomeSucceeded {
			proof = r
		}
		if proof == nil || KeepsVersion(r) || r.Outcome == api.OutcomeRolledBack {
			continue
		}
		numbers = append(numbers, r.Number, proof.Number)
		proof = nil
		versions++
		if versions == keptReleases {
			break
		}
	}
	return numbers
}

// IsRefresh reports whether a release only installs newer images.
func IsRefresh(r *api.Release) bool { return phrase.CauseOf(r).GetCode() == phrase.Refresh("").Code }

// releasesForReverts returns the numbers of the releases that a deployment is compared with. They are at most
// keptReleases, and four more. all has the oldest release first.
func releasesForReverts(all []*api.Release) (numbers []uint64) {
	keepNewest := func(count int, matches func(*api.Release) bool) {
		for _, r := range slices.Backward(all) {
			if count > 0 && matches(r) {
				numbers = append(numbers, r.Number)
				count--
			}
		}
	}
	// Refreshes may come every day, and must not push out the releases that say who has scaled or removed a service.
	keepNewest(keptReleases, func(r *api.Release) bool { return !IsRefresh(r) })

	keepNewest(1, isConcludedDeploy)
	// Only a deployment without --keep has the playbook's own replica counts.
	keepNewest(1, func(r *api.Release) bool { return isConcludedDeploy(r) && !isRunWithKeep(r) })
	// If the last deployment was rolled back, the counts of the one before it must not pass for an operator's.
	keepNewest(1, func(r *api.Release) bool { return IsDeploy(r) && r.Outcome == api.OutcomeSucceeded })

	if r := rollbackSinceDeploy(all); r != nil {
		numbers = append(numbers, r.Number)
	}
	return numbers
}

// isConcludedDeploy reports whether a release is from a playbook, and has ended in a way that counts as a deployment.
// One that is open or paused may yet be superseded, and then the one before it is the last deployment again.
func isConcludedDeploy(r *api.Release) bool {
	mayBeSuperseded := r.Outcome == "" || r.Outcome == api.OutcomePaused
	return IsDeploy(r) && !mayBeSuperseded && r.Outcome != api.OutcomeSuperseded
}

// rollbackSinceDeploy returns the first rollback by which an operator has gone back past the last deployment, or nil.
func rollbackSinceDeploy(all []*api.Release) (first *api.Release) {
	var deployment uint64
	for _, r := range all {
		if isConcludedDeploy(r) {
			deployment = r.Number
			first = nil
		} else if first == nil && r.Outcome != api.OutcomeRolledBack && GoesBackPast(r, deployment) {
			first = r
		}
	}
	return first
}

// GoesBackPast reports whether r is an operator's rollback of a stack or a service to a release before a number.
func GoesBackPast(r *api.Release, number uint64) bool {
	for _, origin := range r.Origins {
		if origin < number {
			return true
		}
	}
	return r.Repeats > 0 && r.Repeats < number
}
