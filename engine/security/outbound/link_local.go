package outbound

import (
	"slices"

	"orch/engine/security/confine"
	"orch/engine/state"
)

// BlocksLinkLocal reports whether nodes have to keep a stack's tasks from 169.254.0.0/16, where the metadata service of
// a cloud hands out the node's credentials.
func BlocksLinkLocal(v state.View, stack string) bool {
	st := v.Stack(stack)
	if !st.GetSelfHealing() {
		return false // it was last deployed by an earlier version, and may rely on those credentials
	}
	releases := releasesInEffect(v, stack)
	if stable := v.Release(stack, st.StableRelease); stable != nil {
		releases = append(releases, stable) // its tasks still run while a newer release replaces them
	}
	return slices.ContainsFunc(holdersOf(releases), func(holder string) bool {
		return !confine.Allows(v.Allowance(holder).GetGrants(), confine.LinkLocal)
	})
}
