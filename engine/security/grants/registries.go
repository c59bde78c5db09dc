package grants

import (
	"slices"

	"orch/engine/api"
	"orch/engine/security/confine"
	"orch/engine/security/registry"
	"orch/engine/spec"
	"orch/engine/state"
)

// IsKnownRegistry reports whether a stack has a login for a host, or any stack pulls images from it.
func IsKnownRegistry(v state.View, stack, host string) bool {
	return hasLogin(v, stack, host) || slices.ContainsFunc(v.Stacks(), func(st *api.Stack) bool {
		return !st.Removed && slices.Contains(usedRegistries(v, st), confine.Registry+host)
	})
}

func hasLogin(v state.View, stack, host string) bool {
	return registry.Select(v.RegistryLogins(), host, stack) != nil
}

// usedRegistries returns the grants for the registries in a stack's newest release, in the releases that its services
// run, and in the successful ones that it can roll back to.
func usedRegistries(v state.View, st *api.Stack) (all []string) {
	current := map[uint64]bool{st.Release: true}
	for _, svc := range v.ServicesOf(st.Name) {
		current[svc.Release] = true
	}
	for _, r := range v.Releases(st.Name) {
		if !current[r.Number] && r.Outcome != "" && r.Outcome != api.OutcomeSucceeded {
			continue
		}
		for _, svc := range spec.Programs(r.Spec).Services {
			if host := confine.RegistryOf(svc.Task); host != "" {
				all = append(all, confine.Registry+host)
			}
		}
	}
	return all
}
