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
//
// For example, stack shop has a route for example.com/. An operator who is limited to stack blog adds a route for
// example.com/blog, which takes requests from shop. That is refused unless shop's route has blog in share_with. A stack
// that the operator may change always consents, and that includes the stack with the new route.

// claim is the requests that a route of a stack takes for one of its host names.
type claim struct {
	stack, name string
	route       *api.RouteSpec
}

// takesAllPaths reports whether the claim leaves no path to other routes. That is so for a name that is redirected,
// and for TLS passthrough, with which nodes don't see the paths.
func (c claim) takesAllPaths() bool {
	isRedirect := c.name != c.route.Host
	return isRedirect || !spec.SeesRequests(c.route)
}

func (c claim) path() string {
	if c.takesAllPaths() {
		return "/"
	}
	return c.route.Path
}

// matches reports whether the claim's path matches all requests that another one's does. The path /api matches /api and
// /api/v1. With RouteSpec.Prefix, it also matches /apis.
func (c claim) matches(other claim) bool {
	rest, ok := strings.CutPrefix(other.path(), c.path())
	if !ok {
		return false
	}
	if c.path() == "/" || c.route.Prefix {
		return true
	}
	if rest == "" {
		return !other.route.Prefix // as a prefix, the same path matches more
	}
	return strings.HasPrefix(rest, "/")
}

// repeats reports whether the claim takes no more than an earlier one.
func (c claim) repeats(old claim) bool {
	if c.name != old.name || c.path() != old.path() {
		return false
	}
	if c.takesAllPaths() && !old.takesAllPaths() {
		return false // the earlier route for "/" left the longer paths to other routes
	}
	return old.matches(c)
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
	if isUnlimited(v, id) {
		return nil
	}
	if err := mayTakeOver(v, id, next); err != nil { // checks the routes with take_over
		return err
	}
	added := newClaims(v, next)
	if len(added) == 0 {
		return nil
	}
	h := hostNamesFor(v, id)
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
	names     []string           // the keys of claims, in a stable order
	claims    map[string][]claim // by name
	mayChange func(stack string) bool
}

func hostNamesFor(v state.View, id ca.Identity) hostNames {
	h := hostNames{
		claims:    map[string][]claim{},
		mayChange: func(stack string) bool { return MayChange(v, id, stack) == nil },
	}
	for _, st := range v.Stacks() {
		for _, c := range claimsOf(v, st) {
			if h.claims[c.name] == nil {
				h.names = append(h.names, c.name)
			}
			h.claims[c.name] = append(h.claims[c.name], c)
		}
	}
	return h
}

// objections returns the claims that stand in the way of a new one.
func (h hostNames) objections(c claim) []claim {
	_, domain, _ := strings.Cut(c.name, ".")
	onName := h.claims[c.name]
	onWildcard := h.claims["*."+domain]

	// Every stack that would lose requests has to consent.
	losers := losersTo(c, onName)
	if len(losers) == 0 { // nodes turn to the wildcard if no route for the name matches
		losers = losersTo(c, onWildcard)
	}
	var all []claim
	for _, loser := range losers {
		if !h.consents(loser, c.stack) {
			all = append(all, loser)
		}
	}

	// Even for a path that nobody serves, one of the stacks that have the name has to consent. If none has it, this
	// adds no objection.
	holders := onName
	if len(holders) == 0 {
		holders = onWildcard
	}
	if !h.anyConsents(holders, c.stack) {
		all = append(all, holders...)
	}

	// A stack's first route for a wildcard gets the unmatched requests of each name below it, so these count too.
	hasName := slices.ContainsFunc(onName, func(holder claim) bool { return holder.stack == c.stack })
	if strings.HasPrefix(c.name, "*.") && !hasName {
		for _, name := range h.names {
			if spec.Covers(c.name, name) && !h.anyConsents(h.claims[name], c.stack) {
				all = append(all, h.claims[name]...)
			}
		}
	}
	return all
}

func (h hostNames) anyConsents(holders []claim, stack string) bool {
	return slices.ContainsFunc(holders, func(holder claim) bool { return h.consents(holder, stack) })
}

// consents reports whether the stack of a claim lets another stack use its host name: the operator may change it
// anyway, or one of its routes for that name has the other stack in share_with.
func (h hostNames) consents(holder claim, stack string) bool {
	if h.mayChange(holder.stack) {
		return true
	}
	return slices.ContainsFunc(h.claims[holder.name], func(c claim) bool {
		return c.stack == holder.stack && spec.SharesWith(c.route, stack)
	})
}

// losersTo returns those of the claims on one name that would lose requests to c.
func losersTo(c claim, claims []claim) (losers []claim) {
	if c.takesAllPaths() {
		return claims
	}
	// A request goes to the matching route with the longest path.
	longest := 0
	for _, other := range claims {
		if other.matches(c) {
			longest = max(longest, len(other.path()))
		}
	}
	for _, other := range claims {
		getsRequestsNow := other.matches(c) && len(other.path()) == longest
		// A route with the same path loses requests too, even if c matches more because it is a prefix.
		if getsRequestsNow || other.path() == c.path() {
			losers = append(losers, other)
		}
	}
	return losers
}
