package clusterapi

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
)

// mayFindNetwork is the draft.Builder.MayFindNetwork of all operators. A team finds the networks of its own stacks, and
// shared ones, for which it still needs a grant. Nobody else finds a team's network, as a team could give it any name.
func mayFindNetwork(ctx context.Context, v state.View, n *api.Network) bool {
	isConfined := holderOf(ctx, v) != ""
	switch {
	case isConfined && access.MayChange(v, ca.From(ctx), n.Stack) == nil:
		return true
	case slices.ContainsFunc(v.Releases(n.Stack), func(r *api.Release) bool { return r.ConfinedTo != "" }):
		return false
	}
	return !isConfined || n.Spec.GetShared()
}

// withJoinedNetworks returns a stack in which a network counts as shared if stacks outside the team have joined it by
// its name under Compose. So aliases there need their grants.
func (c *confinement) withJoinedNetworks(next *api.StackSpec) *api.StackSpec {
	isForeign := func(user string) bool {
		stack, _ := spec.SplitServiceID(user)
		return spec.Find(c.stacks, stack) == nil
	}
	for i, n := range next.Networks {
		row := c.view.Network(state.NetworkID(next.Name, n.Name))
		if !n.External && !n.Shared && row != nil && slices.ContainsFunc(c.view.UsersElsewhere(row), isForeign) {
			next = proto.CloneOf(next)
			next.Networks[i].Shared = true
		}
	}
	return next
}
