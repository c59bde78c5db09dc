package state

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// A rule between stacks must hold for all that a stack can come to run by itself, because nobody can refuse an
// automatic rollback or the start of a queued release.

// PossibleSpecs returns the specs that the services of a stack have, followed by the ones that they can get without
// another release or a retry. It ignores whether the stack is stopped, and may return equal specs.
func (v View) PossibleSpecs(stack string) (all []*api.ServiceSpec) {
	if st := v.Stack(stack); st == nil || st.Removed {
		return nil
	}
	seen := map[*api.ServiceSpec]bool{nil: true}
	add := func(specs ...*api.ServiceSpec) {
		for _, s := range specs {
			if !seen[s] {
				seen[s], all = true, append(all, s)
			}
		}
	}
	services, underway := v.ServicesOf(stack), v.Underway(stack)
	if newest := v.Release(stack, v.Stack(stack).Release); newest.GetOutcome() == api.OutcomePaused {
		underway = newest // an abort rolls it back
	}
	for _, svc := range services {
		if !svc.Removed {
			add(svc.Spec)
		}
	}
	for _, svc := range services {
		hasStep := Step(underway, svc.Name) != nil
		if svc.Removed && !hasStep {
			continue
		}
		add(svc.Spec, svc.StableSpec)
		ro := v.Rollout(svc.RolloutId)
		if ro != nil && (ro.Outcome == "" || Halted(ro) || ro.Release == underway.GetNumber()) {
			add(ro.From, ro.To)
		}
	}
	for _, r := range v.Releases(stack) {
		if r.Outcome == "" {
			add(r.Spec.GetServices()...)
		}
	}
	return all
}

// claimKeys returns the keys of servicesByFeature for published ports and the host names of routes.
func claimKeys(ports []*api.PortSpec, routes ...*api.RouteSpec) (keys []string) {
	for _, p := range ports {
		if p.Publish > 0 {
			keys = append(keys, "port:"+itoa(uint64(p.Publish)))
		}
	}
	for _, r := range routes {
		for _, name := range spec.RouteNames(r) {
			keys = append(keys, "host:"+name)
		}
	}
	return keys
}

// claimants returns the services of other stacks that have one of the keys, sorted by id.
func (v View) claimants(stack string, keys []string) (all []*api.Service) {
	for _, key := range keys {
		all = append(all, find[*api.Service](v, servicesByFeature, key)...)
	}
	all = slices.DeleteFunc(all, func(svc *api.Service) bool { return svc.Stack == stack })
	slices.SortFunc(all, func(a, b *api.Service) int { return strings.Compare(a.Id, b.Id) })
	return slices.Compact(all)
}

// Claimants returns the services of other stacks that have a service's port numbers or host names, sorted by id.
func (v View) Claimants(svc *api.Service) []*api.Service {
	return v.claimants(svc.Stack, claimKeys(svc.GetSpec().GetPorts(), svc.GetSpec().GetRoutes()...))
}
