package access

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
)

// No row says which stack had a host name first. So a new route needs the consent of the stacks whose requests it takes
// and, if its own stack is new to the name, that of one stack that has the name.

// claim is the requests that a route of a stack takes for one of its host names.
type claim struct {
	stack, name string
	route       *api.RouteSpec
}

// isWhole reports whether the claim leaves no path to other routes.
func (c claim) isWhole() bool { return c.name != c.route.Host || !spec.SeesRequests(c.route) }

func (c claim) path() string {
	if c.isWhole() {
		return "/"
	}
	return c.route.Path
}

// matches reports whether the claim's path matches all requests that another one's does.
func (c claim) matches(other claim) bool {
	rest, ok := strings.CutPrefix(other.path(), c.path())
	isBelow := rest == "" && !other.route.Prefix || strings.HasPrefix(rest, "/")
	return ok && (c.path() == "/" || c.route.Prefix || isBelow)
}

// repeats reports whether the claim takes no more than an earlier one.
func (c claim) repeats(old claim) bool {
	return c.name == old.name && c.path() == old.path() && old.matches(c) && (old.isWhole() || !c.isWhole())
}

func claimsIn(stack string, services ...*api.ServiceSpec) (all []claim) {
	for _, svc := range services {
		for _, r := range svc.GetRoutes() {
			for _, name := range spec.RouteNames(r) {
				all = append(all, claim{stack, name, r})
			}
		}
	}
	return all
}

// claimsOf returns the claims of a stack, stopped or not. They include those that it can get without another release:
// from a queued one, by a retry, or by the rollback of a failed one.
func claimsOf(v state.View, st *api.Stack) (all []claim) {
	if st == nil || st.Removed {
		return nil
	}
	all = claimsIn(st.Name, v.PossibleSpecs(st.Name)...)
	for _, r := range v.Releases(st.Name) {
		if r.Number == st.Release || r.Number == st.StableRelease {
			all = append(all, claimsIn(st.Name, r.Spec.GetServices()...)...)
		}
	}
	return all
}

// newClaims returns the claims of a stack's next release that the stack doesn't have yet.
func newClaims(v state.View, next *api.StackSpec) []claim {
	all := claimsIn(next.GetName(), next.GetServices()...)
	if len(all) == 0 {
		return nil
	}
	had := claimsOf(v, v.Stack(next.Name))
	return slices.DeleteFunc(all, func(c claim) bool { return slices.ContainsFunc(had, c.repeats) })
}

// MayRoute returns an error if a stack's next release takes requests of a stack that the operator may not change, and
// that doesn't share the host name. The routes that the stack has already need no permission.
func MayRoute(v state.View, id ca.Identity, next *api.StackSpec) error {
	if MayChange(v, id, "") == nil {
		return nil
	}
	if err := mayTakeOver(v, id, next); err != nil {
		return err
	}
	added := newClaims(v, next)
	if len(added) == 0 {
		return nil
	}
	h := hostNames{claims: map[string][]claim{}, mayChange: func(s string) bool { return MayChange(v, id, s) == nil }}
	for _, st := range v.Stacks() {
		for _, c := range claimsOf(v, st) {
			if h.claims[c.name] == nil {
				h.names = append(h.names, c.name)
			}
			h.claims[c.name] = append(h.claims[c.name], c)
		}
	}
	var problems []error
	for _, c := range added {
		if owners := h.objections(c); len(owners) > 0 {
			problems = append(problems, spec.Problem{Origin: c.route.Origin, Text: fmt.Sprintf(
				"operator %q may not add a route for %s, as %s belongs to stack %q: use another host name, or have "+
					"that stack add share_with = [%q] to its route",
				id.ID, c.name+strings.TrimSuffix(c.path(), "/"), owners[0].name, owners[0].stack, c.stack)})
		}
	}
	if len(problems) > 0 {
		return connect.NewError(connect.CodePermissionDenied, errors.Join(problems...))
	}
	return nil
}

// hostNames is the claims of all stacks, as one operator faces them.
type hostNames struct {
	names     []string
	claims    map[string][]claim // by name
	mayChange func(stack string) bool
}

// objections returns the claims that stand in the way of a new one.
func (h hostNames) objections(c claim) []claim {
	_, domain, _ := strings.Cut(c.name, ".")
	same, wildcard := h.claims[c.name], h.claims["*."+domain]
	losers := losersTo(c, same)
	if len(losers) == 0 { // nodes turn to the wildcard if no route for the name matches
		losers = losersTo(c, wildcard)
	}
	all := slices.DeleteFunc(losers, func(loser claim) bool { return h.admits(loser, c.stack) })
	join := func(holders []claim) {
		if !slices.ContainsFunc(holders, func(holder claim) bool { return h.admits(holder, c.stack) }) {
			all = append(all, holders...)
		}
	}
	if join(same); len(same) == 0 {
		join(wildcard)
	}
	isHeld := slices.ContainsFunc(same, func(holder claim) bool { return holder.stack == c.stack })
	if strings.HasPrefix(c.name, "*.") && !isHeld {
		for _, name := range h.names {
			if spec.Covers(c.name, name) {
				join(h.claims[name])
			}
		}
	}
	return all
}

// admits reports whether the stack of a claim lets the operator give another stack its host name.
func (h hostNames) admits(holder claim, stack string) bool {
	return h.mayChange(holder.stack) || slices.ContainsFunc(h.claims[holder.name], func(c claim) bool {
		return c.stack == holder.stack && spec.SharesWith(c.route, stack)
	})
}

// losersTo returns those of the claims on one name that would lose requests to c, in a new slice.
func losersTo(c claim, claims []claim) (losers []claim) {
	if c.isWhole() {
		return slices.Clone(claims)
	}
	longest := 0
	for _, other := range claims {
		if other.matches(c) {
			longest = max(longest, len(other.path()))
		}
	}
	for _, other := range claims {
		if other.path() == c.path() || other.matches(c) && len(other.path()) == longest {
			losers = append(losers, other)
		}
	}
	return losers
}
