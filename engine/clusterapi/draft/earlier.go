package draft

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// earlier returns the release that a rollback of a stack deploys if none is named: the newest one
// before the current release that succeeded and declares something else. Releases that only scaled
// or restarted services, or rotated secrets, don't count. A release that repeats another one counts
// as that one, so each further rollback goes further back, never forward.
func earlier(v state.View, stack string) (uint64, error) {
	st := v.Stack(stack)
	refuse := func(format string, args ...any) (uint64, error) {
		return 0, refusal(Blocked, fmt.Errorf(format, args...))
	}
	newest := v.Release(stack, st.Release)
	switch outcome := newest.GetOutcome(); {
	case outcome == api.OutcomeSucceeded:
	case newest.GetPace() != "" && v.Release(stack, newest.Repeats) != nil:
		return newest.Repeats, nil // that rollback isn't through
	case (outcome == api.OutcomePaused || outcome == api.OutcomeFailed) && declares(current(v, st)) != declares(newest):
		return st.StableRelease, nil // a part of the newest release runs
	case outcome == api.OutcomeRolledBack:
		return refuse("release %d was rolled back: stack %q runs release %d. To go back further, name the release; "+
			"`orch stack releases %s` lists them", st.Release, stack, st.StableRelease, stack)
	}
	runs := current(v, st)
	declared, until := declares(runs), origin(v, runs)
	for _, r := range slices.Backward(v.Releases(stack)) {
		if r.Number < until && (r.Outcome == api.OutcomeSucceeded || r.Number == st.StableRelease) &&
			declares(r) != declared {
			return origin(v, r), nil
		}
	}
	return refuse("stack %q has no release before %d that succeeded and differs from it: there is nothing "+
		"to roll back to", stack, until)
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

// declares returns a hash of what a release declares, without replica counts, restarts and the values of
// secrets, which belong to operators. That includes the code of its services' functions.
func declares(r *api.Release) string {
	s := proto.CloneOf(r.GetSpec())
	for _, secret := range s.GetSecrets() {
		secret.Digest = ""
	}
	code := ""
	for _, svc := range s.GetServices() {
		if what, _ := ownFunctions(svc); what != "" {
			code = codeOf(r)
		}
		svc.Replicas = 0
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
	return spec.Hash(s) + code
}
