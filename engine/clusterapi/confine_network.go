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

// mayFindNetwork reports whether the name of an external network in the caller's Compose file may resolve to network n
// of another stack. It is the draft.Builder.MayFindNetwork of all operators.
func mayFindNetwork(ctx context.Context, v state.View, n *api.Network) bool {
	isConfinedCaller := isConfined(ctx, v)
	if isConfinedCaller && access.MayChange(v, ca.From(ctx), n.Stack) == nil {
		return true // it belongs to one of the caller's own stacks
	}
	// Nobody else finds a confined operator's network. By calling it "proxy", that operator could otherwise attract the
	// services of every Compose file that joins an external network "proxy".
	isConfinedRelease := func(r *api.Release) bool { return r.ConfinedTo != "" }
	if slices.ContainsFunc(v.Releases(n.Stack), isConfinedRelease) {
		return false
	}
	if isConfinedCaller {
		return n.Spec.GetShared() // it still needs a grant to join it
	}
	return true
}

// withActualSharing returns a copy of a stack for the check of its grants. The names of services need grants on
// networks that other operators' stacks can see. Under Compose, a stack can join a network that isn't marked as shared,
// so the copy is changed to show who really is on each network.
func (c *confinement) withActualSharing(next *api.StackSpec) *api.StackSpec {
	next = proto.CloneOf(next)
	for _, n := range next.Networks {
		if n.External { // another stack's network has its id, STACK/NAME, as its name here
			// Package confine takes any other stack's network for an open one, and asks for grants for aliases on it.
			// Those aren't needed if only the caller's stacks can be there.
			if c.isPrivateToCaller(c.view.Network(n.Name), next.Name) {
				leaveNetwork(next, n.Name)
			}
			continue
		}
		// The stack's own network counts as shared once an outsider has joined it.
		if !n.Shared {
			n.Shared = c.hasOutsiders(c.view.Network(state.NetworkID(next.Name, n.Name)), next.Name)
		}
	}
	return next
}

// isPrivateToCaller reports whether a network, which may be nil, belongs to the caller, and nobody else can be on it.
func (c *confinement) isPrivateToCaller(n *api.Network, deployed string) bool {
	if n == nil || !c.ownsStack(n.Stack) {
		return false
	}
	return !n.Spec.GetShared() && !c.hasOutsiders(n, deployed)
}

// hasOutsiders reports whether another operator's stack has joined a network, which may be nil. The stack that is being
// deployed counts as one of the caller's.
func (c *confinement) hasOutsiders(n *api.Network, deployed string) bool {
	if n == nil {
		return false
	}
	return slices.ContainsFunc(c.view.UsersElsewhere(n), func(service string) bool {
		stack, _ := spec.SplitServiceID(service)
		return stack != deployed && !c.ownsStack(stack)
	})
}

// leaveNetwork takes all services of a stack off a network.
func leaveNetwork(stack *api.StackSpec, network string) {
	for _, svc := range stack.Services {
		svc.Task.Networks = slices.DeleteFunc(svc.Task.Networks, func(name string) bool { return name == network })
	}
}
