package state

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// A rule between stacks must hold for every spec that a stack may run without another command, because nobody can
// refuse an automatic rollback or the start of a queued release.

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

// claimKeys returns the keys that published ports and routes have in servicesByFeature, and the keys of the ones that
// they may conflict with. Thousands of routes can share a host name, so paths have their own keys.
func claimKeys(ports []*api.PortSpec, routes ...*api.RouteSpec) (own, rival []string) {
	for _, p := range ports {
		if p.Publish > 0 {
			key := "port:" + itoa(uint64(p.Publish))
			own, rival = append(own, key), append(rival, key)
		}
	}
	for _, r := range routes {
		for _, name := range spec.RouteNames(r) {
			path, anyPath, allPaths := "path:"+name+r.Path, "any-path:"+name, "all-paths:"+name
			if name == r.Host && spec.SeesRequests(r) {
				own, rival = append(own, anyPath, path), append(rival, allPaths, path)
			} else { // as in spec.RouteClash
				own, rival = append(own, anyPath, allPaths), append(rival, anyPath)
			}
		}
	}
	return own, rival
}

// claimants returns the services of other stacks that have one of the port numbers or routes, sorted by id.
func (v View) claimants(stack string, ports []*api.PortSpec, routes ...*api.RouteSpec) (all []*api.Service) {
	_, keys := claimKeys(ports, routes...)
	for _, key := range keys {
		all = append(all, find[*api.Service](v, servicesByFeature, key)...)
	}
	all = slices.DeleteFunc(all, func(svc *api.Service) bool { return svc.Stack == stack })
	slices.SortFunc(all, func(a, b *api.Service) int { return strings.Compare(a.Id, b.Id) })
	return slices.Compact(all)
}

// Claimants returns the services of other stacks that have a service's port numbers or routes, sorted by id.
func (v View) Claimants(svc *api.Service) []*api.Service {
	return v.claimants(svc.Stack, svc.GetSpec().GetPorts(), svc.GetSpec().GetRoutes()...)
}
