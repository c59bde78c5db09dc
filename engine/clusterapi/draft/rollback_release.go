package draft

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// earlier returns the release that a rollback of a stack deploys if none is named: the newest one
// before the last change that succeeded and declares something else. A release that repeats another one counts
// as that one, so each further rollback goes further back, never forward; but only once that has been reached.
func earlier(v state.View, stack string) (uint64, error) {
	st := v.Stack(stack)
	refuse := func(format string, args ...any) (uint64, error) {
		return 0, refusal(Blocked, fmt.Errorf(format, args...))
	}
	newest := v.Release(stack, st.Release)
	if newest.GetOutcome() == api.OutcomeRolledBack {
		return refuse("release %d was rolled back, and the last good one is %d. To go back further, name the release; "+
			"`orch stack releases %s` lists them", st.Release, st.StableRelease, stack)
	}
	last := lastChange(v, stack)
	declared, until := declares(v, last), origin(v, last)
	hasWorked := func(r *api.Release) bool { return r.Outcome == api.OutcomeSucceeded || r.Number == st.StableRelease }
	reaches := func(r *api.Release) bool {
		return r.Number >= last.Number && r.Outcome == api.OutcomeSucceeded && declares(v, r) == declared
	}
	if v.Release(stack, last.GetRepeats()) != nil && !slices.ContainsFunc(v.Releases(stack), reaches) {
		if st.StableRelease > 0 && !hasWorked(v.Release(stack, last.Repeats)) {
			return st.StableRelease, nil
		}
		return last.Repeats, nil
	}
	for _, r := range slices.Backward(v.Releases(stack)) {
		switch {
		case r.Number >= until || !hasWorked(r) || declares(v, r) == declared:
		case hasWorked(newest) && declares(v, r) == declares(v, newest): // its services have gone back one by one
			until = origin(v, r)
		default: // the one that it repeats may no longer be kept
			return cmp.Or(v.Release(stack, origin(v, r)), r).Number, nil
		}
	}
	return refuse("stack %q has no release before %d that succeeded and differs from it: there is nothing "+
		"to roll back to", stack, until)
}

// lastChange returns the release that a rollback undoes. Releases that only scaled or restarted services, rotated
// secrets, or rolled back a single service don't count.
func lastChange(v state.View, stack string) (last *api.Release) {
	upkeep := []string{phrase.Scale(nil).Code, phrase.Restart("").Code, phrase.RotateSecret("").Code}
	before := ""
	for _, r := range v.Releases(stack) {
		if r.Outcome == api.OutcomeRolledBack {
			continue
		}
		declared := declares(v, r)
		isUpkeep := len(r.Origins) > 0 || declared == before || slices.Contains(upkeep, phrase.CauseOf(r).GetCode())
		if last == nil || r.Repeats > 0 || !isUpkeep {
			last = r
		}
		before = declared
	}
	return last
}

// origin returns the number of the release that r repeats, following repeats of repeats.
func origin(v state.View, r *api.Release) uint64 {
	for r.GetRepeats() > 0 {
		before := v.Release(r.Stack, r.Repeats)
		if before == nil {
			return r.Repeats
		}
		r = before
	}
	return r.GetNumber()
}

// declares returns a hash of what a stored release declares, including the code of its services' functions.
func declares(v state.View, r *api.Release) string { return declaresWith(v, r, nil) }

// declaresWith is like declares for a release whose bundle the state may not have yet.
func declaresWith(v state.View, r *api.Release, unstored *api.Bundle) string {
	for _, svc := range r.GetSpec().GetServices() {
		if what, _ := ownFunctions(svc); what != "" {
			return declaredHash(r.Spec) + codeOf(v, r, unstored)
		}
	}
	return declaredHash(r.GetSpec())
}

// declaredHash hashes a spec without replica counts, restarts and the values of secrets, which belong to operators.
func declaredHash(s *api.StackSpec) string {
	s = proto.CloneOf(s)
	for _, secret := range s.GetSecrets() {
		secret.Digest, secret.Own = "", false
	}
	for _, svc := range s.GetServices() {
		svc.Replicas = 0
		for _, policy := range []*api.RolloutPolicy{svc.Update, svc.Rollback} {
			if policy.GetOverlapIfUnwritten() {
				policy.Order = "" // it depends on what tasks had written when the release was made
			}
		}
		if svc.Task != nil {
			svc.Task.Generation = 0
		}
		for _, ref := range svc.GetTask().GetSecrets() {
			ref.Digest = ""
		}
		for _, r := range svc.Routes {
			r.Digests = nil
		}
	}
	return spec.Hash(s)
}
