package draft

import (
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
		return refuse("release %d was rolled back: stack %q runs release %d. To go back further, name the release; "+
			"`orch stack releases %s` lists them", st.Release, stack, st.StableRelease, stack)
	}
	last := lastChange(v, stack)
	declared, until := declares(last), origin(v, last)
	hasWorked := func(r *api.Release) bool { return r.Outcome == api.OutcomeSucceeded || r.Number == st.StableRelease }
	reaches := func(r *api.Release) bool {
		return r.Number >= last.Number && r.Outcome == api.OutcomeSucceeded && declares(r) == declared
	}
	if v.Release(stack, last.GetRepeats()) != nil && !slices.ContainsFunc(v.Releases(stack), reaches) {
		if st.StableRelease > 0 && !hasWorked(v.Release(stack, last.Repeats)) {
			return st.StableRelease, nil
		}
		return last.Repeats, nil
	}
	for _, r := range slices.Backward(v.Releases(stack)) {
		switch {
		case r.Number >= until || !hasWorked(r) || declares(r) == declared:
		case hasWorked(newest) && declares(r) == declares(newest): // its services have gone back one by one
			until = origin(v, r)
		default:
			return origin(v, r), nil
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
		declared := declares(r)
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
