package grants

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/security/confine"
	"orch/engine/security/seal"
	"orch/engine/state"
)

// Upgrade keeps stacks deployable when a cluster is upgraded from a version of orch without grants: each holder
// inherits the grants for what its stacks use already. They are stored in two steps, because registries began to need
// grants later than the rest (Cluster.GrantsRecorded and RegistriesRecorded).
//
// For example, ann is limited to stack shop, which mounts /srv/shop, so she inherits bind:/srv/shop. A holder is such
// an operator, a login role or a trust rule. Releases from before the upgrade are unconfined: their ConfinedTo is
// empty. What a limited operator deploys during the upgrade is confined, and must not earn further grants.
type Upgrade struct {
	Key seal.Key // opens the URLs of notify()
}

// Next returns the command that records the inherited grants of all holders, once all engines know it. It is a loop of
// the leader.
func (u Upgrade) Next(v state.View, _ time.Time) (commands []*api.Command, wake time.Time) {
	c := v.Cluster()
	// Each flag says that this command completes one of the two steps.
	put := &api.PutAllowances{
		Recorded:           !c.GetGrantsRecorded() && c.GetVersion() >= state.RecordsGrants,
		RegistriesRecorded: !c.GetRegistriesRecorded() && c.GetVersion() >= state.RecordsRegistries,
	}
	if !put.Recorded && !put.RegistriesRecorded {
		return nil, time.Time{}
	}
	for _, holder := range v.Holders() {
		if a := u.Allowance(v, holder); len(a.GetInherited()) > 0 {
			put.Allowances = append(put.Allowances, a)
		}
	}
	return []*api.Command{{Kind: &api.Command_PutAllowances{PutAllowances: put}}}, time.Time{}
}

// Allowance returns the allowance that applies to a holder, or nil. Until the upgrade has recorded the inherited
// grants, it adds them. So a holder can deploy what it uses already, and nothing by which it would inherit more.
func (u Upgrade) Allowance(v state.View, holder string) *api.Allowance {
	c := v.Cluster()
	if c.GetGrantsRecorded() && c.GetRegistriesRecorded() {
		return v.Allowance(holder)
	}
	a := proto.CloneOf(cmp.Or(v.Allowance(holder), &api.Allowance{Holder: holder}))
	inherited := u.missingGrants(v, holder, a.Grants)
	a.Grants = sorted(append(a.Grants, inherited...))
	a.Inherited = sorted(append(a.Inherited, inherited...))
	return a
}

// missingGrants returns the grants that a holder needs for what its stacks use, beyond those that it has.
func (u Upgrade) missingGrants(v state.View, holder string, granted []string) []string {
	ownPatterns, _ := v.HolderStacks(holder)
	var needed, ownStacks []string
	// Both steps inherit registries. A trust rule also gets the ones that the other rules for its repository use.
	for _, stack := range matchingStacks(v, slices.Concat(ownPatterns, repositoryStacks(v, holder))) {
		needed = append(needed, usedRegistries(v, stack)...)
	}
	// Only the first step inherits the rest. The second would bring back the grants that an admin has revoked since.
	if !v.Cluster().GetGrantsRecorded() {
		for _, stack := range matchingStacks(v, ownPatterns) {
			ownStacks = append(ownStacks, stack.Name)
			needed = append(needed, u.usedGrants(v, stack, holder)...)
		}
	}
	allowed := append(confine.MutualGrants(ownStacks), granted...) // its stacks may use one another anyway
	return slices.DeleteFunc(sorted(needed), func(grant string) bool { return confine.Allows(allowed, grant) })
}

func matchingStacks(v state.View, patterns []string) (all []*api.Stack) {
	for _, stack := range v.Stacks() {
		if !stack.Removed && Matches(patterns, stack.Name) {
			all = append(all, stack)
		}
	}
	return all
}
