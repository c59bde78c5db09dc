package status

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// conflicts returns the ports and routes that a service claims together with other running services, by the ids of
// those. Only older engines allowed such conflicts.
func conflicts(v state.View, svc *api.Service) (all map[string]string) {
	isRunning := func(s *api.Service) bool { return !s.Removed && !v.Stack(s.Stack).GetStopped() }
	for _, other := range v.Claimants(svc) { // services of other stacks with its port numbers or routes
		var shared []string
		for _, c := range spec.Conflicts(svc.Stack, svc.Spec, other.Stack, other.Spec) {
			shared = append(shared, c.What)
		}
		if len(shared) > 0 && isRunning(svc) && isRunning(other) {
			if all == nil {
				all = map[string]string{}
			}
			all[other.Id] = strings.Join(slices.Compact(shared), ", ")
		}
	}
	return all
}
