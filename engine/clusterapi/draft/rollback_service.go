package draft

import (
	"cmp"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// earlierService returns the newest release that succeeded before the one that brought the
// service's current spec, and that declares another spec for it, replica counts aside. Each further
// rollback goes further back.
func earlierService(v state.View, id string) (*api.Release, error) {
	svc := v.Service(id)
	if svc == nil || svc.Removed {
		return nil, &Missing{"service", id}
	}
	runs, target := current(v, v.Stack(svc.Stack)), unreached(v, svc)
	if target != nil && target.Outcome != api.OutcomeSucceeded { // an operator has named one that has never worked
		target = cmp.Or(v.Release(svc.Stack, v.Stack(svc.Stack).StableRelease), target)
	}
	if declared(target, svc.Name) != nil {
		return target, nil
	}
	is := serviceHash(runs, svc.Name)
	newest := v.Release(svc.Stack, v.Stack(svc.Stack).Release)
	has := &api.Release{Spec: &api.StackSpec{Services: []*api.ServiceSpec{svc.Spec}}}
	if runs != newest && newest.GetPace() == "" && is != "" && serviceHash(has, svc.Name) != is {
		return runs, nil // a release that didn't succeed has changed the service
	}
	until := serviceOrigin(v, runs, svc.Name)
	for _, r := range slices.Backward(v.Releases(svc.Stack)) {
		if r.Number < until && r.Outcome == api.OutcomeSucceeded && declared(r, svc.Name) != nil &&
			serviceHash(r, svc.Name) != is {
			return r, nil
		}
	}
	return nil, refusal(Blocked, fmt.Errorf(
		"no release before %d that succeeded has a different version of %s: there is nothing to "+
			"roll back to", until, id))
}

// unreached returns the target of the service's last rollback if that is in progress or has failed, or nil.
func unreached(v state.View, svc *api.Service) *api.Release {
	ro := v.Rollout(svc.RolloutId)
	isOpen := ro.GetPlain() && !ro.Kept && ro.Outcome != api.OutcomeSucceeded // later releases may have joined it
	for _, r := range slices.Backward(v.Releases(svc.Stack)) {
		if state.PaceOf(r, svc.Name) != "" && state.Step(r, svc.Name) != nil && r.Outcome != api.OutcomeSucceeded {
			return v.Release(svc.Stack, cmp.Or(r.Origins[svc.Name], r.Repeats))
		}
		if !isOpen {
			break
		}
	}
	return nil
}

// serviceOrigin returns the number of the release that introduced what r declares for a service.
func serviceOrigin(v state.View, r *api.Release, name string) uint64 {
	for {
		from := cmp.Or(r.Origins[name], r.Repeats)
		if from == 0 {
			from = r.Number - 1
			if serviceHash(v.Release(r.Stack, from), name) != serviceHash(r, name) {
				return r.Number
			}
		}
		before := v.Release(r.Stack, from)
		if before == nil {
			return from
		}
		r = before
	}
}

// declared returns a release's spec of a service, or nil.
func declared(r *api.Release, name string) *api.ServiceSpec {
	return spec.Find(r.GetSpec().GetServices(), name)
}

// serviceHash returns a hash of what a release declares for a service, without its count and
// restarts, or "".
func serviceHash(r *api.Release, name string) string {
	svc := declared(r, name)
	if svc == nil {
		return ""
	}
	return declaredHash(&api.StackSpec{Services: []*api.ServiceSpec{svc}})
}
