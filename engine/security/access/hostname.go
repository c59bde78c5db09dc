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
// and, if its own stack is new to the name, the consent of one stack that has the name.
//
// For example, stack shop has a route for example.com/. An operator who is limited to stack blog adds a route for
// example.com/blog, which takes requests from shop. That is refused unless shop's route has blog in share_with. A stack
// that the operator may change always consents, and that includes the stack with the new route.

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
		for _, c := range possibleClaims(v, st) {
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
	return slices.Concat(h.objectingLosers(c), h.objectingOwners(c), h.objectingBelowWildcard(c))
}

// objectingLosers applies the rule that every stack that would lose requests has to consent.
func (h hostNames) objectingLosers(c claim) (objecting []claim) {
	losers := losersTo(c, h.claims[c.name])
	if len(losers) == 0 { // nodes turn to the wildcard if no route for the name matches
		losers = losersTo(c, h.claims[c.wildcard()])
	}
	for _, loser := range losers {
		if !h.consents(loser, c.stack) {
			objecting = append(objecting, loser)
		}
	}
	return objecting
}

// objectingOwners applies the rule that one of the stacks that have a name has to consent, even for an unused path.
func (h hostNames) objectingOwners(c claim) []claim {
	owners := h.claims[c.name]
	if len(owners) == 0 {
		owners = h.claims[c.wildcard()]
	}
	if h.anyConsents(owners, c.stack) {
		return nil
	}
	return owners
}

// objectingBelowWildcard applies the rule for a stack's first route for *.example.com. That gets the unmatched requests
// for shop.example.com, so one owner of each such name has to consent.
func (h hostNames) objectingBelowWildcard(c claim) (objecting []claim) {
	hasName := slices.ContainsFunc(h.claims[c.name], func(owner claim) bool { return owner.stack == c.stack })
	if !strings.HasPrefix(c.name, "*.") || hasName {
		return nil
	}
	for _, name := range h.names {
		if spec.Covers(c.name, name) && !h.anyConsents(h.claims[name], c.stack) {
			objecting = append(objecting, h.claims[name]...)
		}
	}
	return objecting
}

func (h hostNames) anyConsents(owners []claim, stack string) bool {
	return slices.ContainsFunc(owners, func(owner claim) bool { return h.consents(owner, stack) })
}

// consents reports whether the stack of a claim lets another stack use its host name: the operator may change it
// anyway, or one of its routes for that name has the other stack in share_with.
func (h hostNames) consents(owner claim, stack string) bool {
	if h.mayChange(owner.stack) {
		return true
	}
	return slices.ContainsFunc(h.claims[owner.name], func(c claim) bool {
		return c.stack == owner.stack && spec.SharesWith(c.route, stack)
	})
}

// losersTo returns the claims on one name that would lose requests to c.
func losersTo(c claim, claims []claim) (losers []claim) {
	if c.takesAllPaths() {
		return claims
	}
	// A request goes to the matching route with the longest path.
	longest := 0
	for _, other := range claims {
		if other.coversPathOf(c) {
			longest = max(longest, len(other.path()))
		}
	}
	for _, other := range claims {
		getsRequestsNow := other.coversPathOf(c) && len(other.path()) == longest
		// A route with the same path loses requests too, even if c matches more because it is a prefix.
		if getsRequestsNow || other.path() == c.path() {
			losers = append(losers, other)
		}
	}
	return losers
}
