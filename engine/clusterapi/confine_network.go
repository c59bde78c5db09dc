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

// withJoinedNetworks returns a stack whose networks show where the names of its services need grants. Its own network
// counts as shared if stacks outside the team have joined it by its name under Compose. Its tasks aren't on the network
// of another of the team's stacks if that is neither shared nor joined like that.
func (c *confinement) withJoinedNetworks(next *api.StackSpec) *api.StackSpec {
	isForeign := func(user string) bool {
		stack, _ := spec.SplitServiceID(user)
		return stack != next.Name && spec.Find(c.stacks, stack) == nil
	}
	isJoined := func(row *api.Network) bool {
		return row != nil && slices.ContainsFunc(c.view.UsersElsewhere(row), isForeign)
	}
	next = proto.CloneOf(next)
	for _, n := range next.Networks {
		if !n.External {
			n.Shared = n.Shared || isJoined(c.view.Network(state.NetworkID(next.Name, n.Name)))
			continue
		}
		row := c.view.Network(n.Name)
		if row == nil || spec.Find(c.stacks, row.Stack) == nil || row.Spec.GetShared() || isJoined(row) {
			continue
		}
		for _, svc := range next.Services {
			svc.Task.Networks = slices.DeleteFunc(svc.Task.Networks, func(name string) bool { return name == n.Name })
		}
	}
	return next
}
