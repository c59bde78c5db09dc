package rotate

import (
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/spec"
	"orch/engine/state"
)

// Stacks returns the names of the stacks that use a secret, sorted.
func Stacks(v state.View, s *api.SecretValue) []string {
	var all []string
	for _, st := range v.Stacks() {
		if uses(v, st.Name, s) {
			all = append(all, st.Name)
		}
	}
	return all
}

// uses reports whether the next release of a stack would get a secret, with whichever value.
func uses(v state.View, stack string, s *api.SecretValue) bool {
	if s.Stack != clusterWide && s.Stack != stack {
		return false // it belongs to another stack
	}
	declared := spec.Find(draft.Running(v, stack).GetSecrets(), s.Name)
	return declared != nil && ownerOf(v, stack, declared) == s.Stack
}

// ownerOf returns whose secret the next release of a stack gets for a declaration: the stack's name, or clusterWide.
func ownerOf(v state.View, stack string, declared *api.SecretSpec) string {
	switch {
	case !declared.External:
		return stack // its releases generate or bring the value
	case declared.Own:
		return stack // it runs with a value that an operator has created for this stack, which hides the cluster's
	case v.HasOwnSecret(stack, declared.Name):
		return stack // such a value has been created since its last release
	}
	return clusterWide
}

// hasAnyValue reports whether a stack has a secret value with one of these digests. It also looks at the services,
// because after a failed release, they may have other values than the stack declares.
func hasAnyValue(v state.View, stack string, digests ...string) bool {
	s := draft.Running(v, stack)
	var all []string
	for _, declared := range s.GetSecrets() {
		all = append(all, declared.Digest)
	}
	for _, svc := range s.GetServices() {
		for _, ref := range svc.Task.GetSecrets() { // sidecars share these, and have none of their own
			all = append(all, ref.Digest)
		}
		for _, route := range svc.Routes { // they have secrets too, such as a TLS key
			all = slices.AppendSeq(all, maps.Values(route.Digests))
		}
	}
	return slices.ContainsFunc(all, func(digest string) bool { return slices.Contains(digests, digest) })
}
