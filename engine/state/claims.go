package state

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// What a stack claims, such as published ports and routes, and which other stacks claim the same.
//
// A check between stacks must cover every spec that a stack may run without another command, because nobody can refuse
// an automatic rollback or the start of a queued release. If shop is moving from port 80 to 81, it still claims both.

// PossibleSpecs returns the specs that the services of a stack have, followed by the ones that they can get without
// another release or a retry. It ignores whether the stack is stopped, and may return equal specs.
func (v View) PossibleSpecs(stack string) (all []*api.ServiceSpec) {
	st := v.Stack(stack)
	if st == nil || st.Removed {
		return nil
	}
	seen := map[*api.ServiceSpec]bool{}
	add := func(specs ...*api.ServiceSpec) {
		for _, s := range specs {
			if s != nil && !seen[s] {
				seen[s] = true
				all = append(all, s)
			}
		}
	}

	// What the services have now.
	services := v.ServicesOf(stack)
	for _, svc := range services {
		if !svc.Removed {
			add(svc.Spec)
		}
	}

	// What a rollout or a rollback may give them.
	revertible := v.revertibleRelease(st)
	for _, svc := range services {
		if svc.Removed && Step(revertible, svc.Name) == nil {
			continue // no rollback brings it back
		}
		add(svc.Spec, svc.StableSpec)
		rollout := v.Rollout(svc.RolloutId)
		// A rollout that has succeeded is still undone if its release fails elsewhere.
		mayBeUndone := revertible != nil && rollout.GetRelease() == revertible.Number
		if isUnfinished(rollout) || mayBeUndone {
			add(rollout.From, rollout.To)
		}
	}

	// What the releases declare that are queued or in progress.
	for _, r := range v.Releases(stack) {
		if r.Outcome == "" {
			add(r.Spec.GetServices()...)
		}
	}
	return all
}

// revertibleRelease returns the release of a stack that may still be rolled back, or nil.
func (v View) revertibleRelease(st *api.Stack) *api.Release {
	if newest := v.Release(st.Name, st.Release); newest.GetOutcome() == api.OutcomePaused {
		return newest // an abort rolls it back
	}
	return v.Underway(st.Name)
}

// claimKeys returns the keys of servicesByFeature under which published ports and routes are indexed, and the keys that
// are searched for their conflicts. Thousands of routes can share a host name, so paths have their own keys:
// example.com/a finds other routes for /a and for the whole name, but none for /b.
func claimKeys(ports []*api.PortSpec, routes ...*api.RouteSpec) (indexed, searched []string) {
	for _, p := range ports {
		if p.Publish > 0 {
			// TCP and UDP share a key, as the index only finds candidates for a conflict.
			key := "port:" + itoa(uint64(p.Publish))
			indexed = append(indexed, key)
			searched = append(searched, key)
		}
	}
	for _, r := range routes {
		for _, name := range spec.RouteNames(r) {
			onePath := "path:" + name + r.Path // the routes that take only this path
			allPaths := "all-paths:" + name    // the routes that take the whole host name
			anyPath := "any-path:" + name      // the routes of both kinds
			if name == r.Host && spec.SeesRequests(r) {
				indexed = append(indexed, anyPath, onePath)
				searched = append(searched, allPaths, onePath)
			} else {
				// A redirect, or a route whose requests nodes can't read, takes the whole name; see spec.RouteClash.
				indexed = append(indexed, anyPath, allPaths)
				searched = append(searched, anyPath)
			}
		}
	}
	return indexed, searched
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
