package draft

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
)

// CheckClaims refuses the ports and routes that another stack has or reserves. A stack has none while it is
// stopped. A conflict that already exists is left to doctor, so that it can't block a rollback.
func CheckClaims(ctx context.Context, v state.View, next *api.StackSpec, keepStopped bool) error {
	mayChange := func(stack string) bool { return access.MayChange(v, ca.From(ctx), stack) == nil }
	return checkClaimsFor(mayChange, v, next, keepStopped)
}

// canStart reports whether the ports and routes of a stopped stack are still free.
func canStart(v state.View, stack string) bool {
	const keepStopped = false
	mayChange := func(string) bool { return false } // it only decides how a conflict is worded
	next := &api.StackSpec{Name: stack, Services: v.PossibleSpecs(stack)}
	return checkClaimsFor(mayChange, v, next, keepStopped) == nil
}

// checkClaimsFor is CheckClaims for a caller who may change certain stacks.
func checkClaimsFor(mayChange func(stack string) bool, v state.View, next *api.StackSpec, keepStopped bool) error {
	claiming := filter(next.Services, claimsRouteOrPort)
	st := v.Stack(next.Name)
	staysStopped := keepStopped && st.GetStopped() && !st.Removed // a release always starts a stack that it revives
	if len(claiming) == 0 || staysStopped {
		return nil
	}
	c := &claimCheck{next: next, reported: map[conflictKey]bool{}, mayChange: mayChange}
	// A stopped stack claims nothing, so all of its conflicts count as new when it starts.
	if !st.GetStopped() {
		c.running = presentSpecs(v, next.Name)
	}
	for _, other := range v.Stacks() {
		if other.Name == next.Name || other.Stopped {
			continue
		}
		present := presentSpecs(v, other.Name)
		c.routeToMove = nil
		for i, theirs := range v.PossibleSpecs(other.Name) {
			// PossibleSpecs lists the present specs first.
			claimant := claimant{stack: other.Name, service: theirs, isReservation: i >= len(present)}
			for _, svc := range claiming {
				c.checkConflicts(svc, claimant)
				if !claimant.isReservation {
					c.checkRedirects(svc, claimant, present)
				}
			}
		}
		if c.routeToMove != nil {
			c.checkDataStays(v, other.Name)
		}
	}
	return refusal(Invalid, errors.Join(c.problems...))
}

func claimsRouteOrPort(svc *api.ServiceSpec) bool {
	return len(svc.Routes) > 0 || slices.ContainsFunc(svc.Ports, func(p *api.PortSpec) bool { return p.Publish > 0 })
}

// claimant is a service of another stack, with its ports and routes.
type claimant struct {
	stack         string
	service       *api.ServiceSpec
	isReservation bool // it doesn't have this spec now, but a rollback or a waiting rollout may bring it
}

// conflictKey identifies a conflict between a service and another stack over a port or a route.
type conflictKey struct{ service, otherStack, what string }

// presentSpecs returns the specs that the services of a stack have now.
func presentSpecs(v state.View, stack string) (all []*api.ServiceSpec) {
	for _, svc := range v.ServicesOf(stack) {
		if !svc.Removed {
			all = append(all, svc.Spec)
		}
	}
	return all
}

// claimCheck compares the next services of a stack with other stacks.
type claimCheck struct {
	next     *api.StackSpec
	running  []*api.ServiceSpec // of the same stack
	reported map[conflictKey]bool
	problems []error

	routeToMove *api.RouteSpec // one that clashes with the stack that is being compared, and that the caller could move

	mayChange func(stack string) bool // whether the caller could follow advice that affects that stack
}

func (c *claimCheck) add(origin, format string, args ...any) {
	c.problems = append(c.problems, spec.Problem{Origin: origin, Text: fmt.Sprintf(format, args...)})
}

// checkConflicts reports the new conflicts of a service with a present or possible service of another stack.
func (c *claimCheck) checkConflicts(svc *api.ServiceSpec, other claimant) {
	for _, conflict := range spec.Conflicts(c.next.Name, svc, other.stack, other.service) {
		// Several specs of the other stack may have the same claim. Its present ones come first, so their wording wins.
		key := conflictKey{svc.Name, other.stack, conflict.What}
		if c.reported[key] || c.existsAlready(conflict, other) {
			continue
		}
		c.reported[key] = true
		ours, theirs := "publishes", "already publishes"
		if conflict.Route != nil {
			ours, theirs = "has a route for", "already serves"
		}
		if conflict.Route != nil && c.mayChange(other.stack) {
			c.routeToMove = conflict.Route
		}
		if other.isReservation {
			theirs = "reserves until a release without it has succeeded"
		}
		c.add(conflict.Origin, "service %q %s %s, which service %q of stack %q %s: %s",
			svc.Name, ours, conflict.What, other.service.Name, other.stack, theirs, c.advice(conflict, other))
	}
}

// checkDataStays keeps the advice to move a route from leading a renamed stack's users to empty volumes.
func (c *claimCheck) checkDataStays(v state.View, other string) {
	if text := dataLeftBehind(v, c.next, other); text != "" {
		c.add(c.routeToMove.Origin, "%s", text)
	}
}

// existsAlready reports whether a running service has the same conflict with the service of another stack.
func (c *claimCheck) existsAlready(conflict spec.Conflict, other claimant) bool {
	for _, running := range c.running {
		for _, old := range spec.Conflicts(c.next.Name, running, other.stack, other.service) {
			if old.What == conflict.What {
				return true
			}
		}
	}
	return false
}

// advice says how the caller can resolve a conflict with another stack.
func (c *claimCheck) advice(conflict spec.Conflict, other claimant) string {
	stack := other.stack
	switch {
	case !c.mayChange(stack):
		return fmt.Sprintf("choose another one, or ask an operator who may deploy stack %q to free it", stack)
	case other.isReservation:
		return fmt.Sprintf("wait for that, or free it now with `orch stack stop %s`", stack)
	case conflict.Route == nil:
		return "choose another port, for example with a playbook param"
	case conflict.Route.TakeOver != "":
		return fmt.Sprintf("take_over names stack %q; correct it, or remove the route from stack %q first",
			conflict.Route.TakeOver, stack)
	case c.next.Labels[spec.ComposeLabel] != "":
		return fmt.Sprintf("remove it from stack %q first, or move it without a gap with a playbook that extends the "+
			"Compose file and has take_over = %[1]q in route()", stack)
	}
	return fmt.Sprintf("to move it without a gap, add take_over = %q to route()", stack)
}

// checkRedirects reports the redirects that would be lost in a hand-over. In a hand-over, a route names another stack
// with take_over, and so may have the same host name as that stack's route.
func (c *claimCheck) checkRedirects(svc *api.ServiceSpec, other claimant, theirServices []*api.ServiceSpec) {
	stack := other.stack
	for _, theirs := range other.service.Routes {
		for _, ours := range svc.Routes {
			clash := spec.RouteClash(ours, theirs)
			if clash == "" || !spec.HandsOver(c.next.Name, ours, stack, theirs) {
				continue
			}
			if ours.TakeOver == stack {
				if name := orphanedHost(theirs, ours, c.next.Services); name != "" {
					c.add(ours.Origin, "service %q takes over %s, to which stack %q redirects %s: add %[4]q to "+
						"redirect_from, or remove it from stack %[3]q first", svc.Name, clash, stack, name)
				}
			} else { // the other stack takes our route over
				if name := orphanedHost(ours, theirs, theirServices); name != "" {
					c.add(ours.Origin, "service %q redirects %s to %s, which stack %q takes over: add %[2]q to "+
						"redirect_from there", svc.Name, name, clash, stack)
				}
			}
		}
	}
}

// orphanedHost returns a host name that nobody would serve once taker has replaced the route taken, or "". services are
// from the taker's stack. For example, taken serves example.com and redirects www.example.com. Its redirects end
// with it, so www.example.com is orphaned unless one of the services has a route or a redirect for that name.
func orphanedHost(taken, taker *api.RouteSpec, services []*api.ServiceSpec) string {
	// If taker only gets a name that taken redirects, taken stays in place with its other redirects.
	if !spec.NameClashes(taken, taken.Host, taker) {
		return ""
	}
	for _, name := range taken.RedirectFrom {
		servesName := func(r *api.RouteSpec) bool { return spec.NameClashes(taken, name, r) }
		hasSuchRoute := func(s *api.ServiceSpec) bool { return slices.ContainsFunc(s.Routes, servesName) }
		if !slices.ContainsFunc(services, hasSuchRoute) {
			return name
		}
	}
	return ""
}
