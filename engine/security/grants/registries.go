package grants

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/security/cilogin"
	"orch/engine/security/confine"
	"orch/engine/security/registry"
	"orch/engine/spec"
	"orch/engine/state"
)

// IsKnownRegistry reports whether a stack has a login for a host, or any stack pulls images from it.
// A viewer's plan may only contact such registries, so that it can't make nodes connect to arbitrary addresses.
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
		endedWithoutSuccess := r.Outcome != "" && r.Outcome != api.OutcomeSucceeded
		if endedWithoutSuccess && !current[r.Number] {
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

// repositoryStacks returns the patterns of all trust rules for the same repository, if a holder is a trust rule. A rule
// for previews may have no stack during the upgrade, but it deploys the same images as the other rules.
func repositoryStacks(v state.View, holder string) (patterns []string) {
	name, isRule := strings.CutPrefix(holder, state.TrustHolder)
	own := v.CiRule(name)
	p, err := cilogin.ProviderOf(own.GetProvider())
	if !isRule || err != nil { // a rule that doesn't exist has no provider either
		return nil
	}
	for _, r := range v.CiRules() {
		if r.Issuer == own.Issuer && r.Claims[p.Repository] == own.Claims[p.Repository] {
			patterns = append(patterns, r.Stacks...)
		}
	}
	return patterns
}
