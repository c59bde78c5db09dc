package clusterapi

import (
	"context"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/security/confine"
	"orch/engine/security/grants"
	"orch/engine/spec"
	"orch/engine/state"
)

// confinement is what applies to a caller who is limited to stacks. Such a caller could escape that limit through a
// service, say by mounting the host's /etc. That is a reach, and needs a grant from an admin, here "bind:/etc".
type confinement struct {
	view      state.View
	operator  string
	holder    string           // the operator, trust rule or login role that has the grants and limits
	ownStacks []*api.StackSpec // that it may change, sorted by name
	grants    []string
}

// holderOf returns whose grants and limits apply to the caller in ctx, or "" if it isn't limited to stacks.
func holderOf(ctx context.Context, v state.View) string {
	if id := ca.From(ctx); id.Role == ca.Operator && !id.Local { // a caller on the daemon's socket is an admin
		return state.Holder(v.Operator(id.ID))
	}
	return ""
}

// isConfined reports whether the caller in ctx is limited to stacks.
func isConfined(ctx context.Context, v state.View) bool { return holderOf(ctx, v) != "" }

// confinementOf returns the confinement of the caller in ctx, or nil if it isn't limited to stacks.
func confinementOf(ctx context.Context, v state.View) *confinement {
	id, holder := ca.From(ctx), holderOf(ctx, v)
	if holder == "" {
		return nil
	}
	c := &confinement{view: v, operator: id.ID, holder: holder}
	var names []string
	for _, st := range v.Stacks() {
		if st.Removed || access.MayChange(v, id, st.Name) != nil {
			continue
		}
		if s := draft.Effective(v, st); s != nil {
			c.ownStacks = append(c.ownStacks, s)
			names = append(names, st.Name)
		}
	}
	// Unlike View.Allowance, this adds the grants that the holder inherits in an upgrade, until they are stored.
	// Without a key, it omits those for the URLs of notify(), but no specification needs them.
	allowance := grants.Upgrade{}.Allowance(v, holder)
	// Its stacks may always use one another.
	c.grants = slices.Concat(allowance.GetGrants(), confine.MutualGrants(names))
	return c
}

// ownsStack reports whether a stack exists, and the caller may change it.
func (c *confinement) ownsStack(name string) bool { return spec.Find(c.ownStacks, name) != nil }

// checkReaches returns an error that lists the reaches for which the caller has no grant, or nil.
func (c *confinement) checkReaches(all []*api.Reach) error {
	return confine.CheckReaches(c.holder, c.grants, all)
}

// refuse returns the error for an action that the caller may not take, or nil if why is nil.
func (c *confinement) refuse(action string, why error) error {
	if why == nil {
		return nil
	}
	return connect.NewError(connect.CodePermissionDenied,
		fmt.Errorf("operator %q is limited to stacks, and may not %s:\n%w", c.operator, action, why))
}

// appendVolumeReaches appends the reaches of the selected volumes, as any kept release of the stack has declared them.
// It skips those whose grant is already in the list.
func (c *confinement) appendVolumeReaches(
	all []*api.Reach, stack string, selects func(*api.VolumeSpec) bool,
) []*api.Reach {
	for _, r := range c.view.Releases(stack) {
		for _, vol := range r.Spec.GetVolumes() {
			if !selects(vol) {
				continue
			}
			for _, reach := range confine.VolumeReaches(r.Spec, vol) {
				reach.What += fmt.Sprintf(", as release %d declared it", r.Number)
				if !slices.ContainsFunc(all, func(o *api.Reach) bool { return o.Grant == reach.Grant }) {
					all = append(all, reach)
				}
			}
		}
	}
	return all
}
