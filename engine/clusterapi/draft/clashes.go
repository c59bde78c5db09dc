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
	claiming := slices.DeleteFunc(slices.Clone(next.Services), func(s *api.ServiceSpec) bool {
		return len(s.Routes) == 0 && !slices.ContainsFunc(s.Ports, func(p *api.PortSpec) bool { return p.Publish > 0 })
	})
	isStopped := v.Stack(next.Name).GetStopped()
	if len(claiming) == 0 || isStopped && keepStopped && !v.Stack(next.Name).Removed {
		return nil
	}
	c := &claimCheck{next: next, seen: map[[3]string]bool{}}
	c.mayChange = func(stack string) bool { return access.MayChange(v, ca.From(ctx), stack) == nil }
	if !isStopped {
		c.running = specsOf(v, next.Name)
	}
	for _, other := range v.Stacks() {
		if other.Name == next.Name || other.Stopped {
			continue
		}
		present := specsOf(v, other.Name)
		for i, theirs := range v.PossibleSpecs(other.Name) {
			for _, svc := range claiming {
				c.conflicts(svc, other.Name, theirs, i < len(present))
				if i < len(present) {
					c.redirects(svc, other.Name, theirs, present)
				}
			}
		}
	}
	return refusal(Invalid, errors.Join(c.problems...))
}

// specsOf returns the specs that the services of a stack have now.
func specsOf(v state.View, stack string) (all []*api.ServiceSpec) {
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
	seen     map[[3]string]bool // a service, another stack, and what they conflict over
	problems []error

	mayChange func(stack string) bool // whether the caller could follow advice that affects that stack
}

func (c *claimCheck) add(origin, format string, args ...any) {
	c.problems = append(c.problems, spec.Problem{Origin: origin, Text: fmt.Sprintf(format, args...)})
}

// conflicts reports the new conflicts of a service with a present or possible service of another stack.
func (c *claimCheck) conflicts(svc *api.ServiceSpec, stack string, other *api.ServiceSpec, isPresent bool) {
	for _, x := range spec.Conflicts(c.next.Name, svc, stack, other) {
		key := [3]string{svc.Name, stack, x.What}
		isSame := func(old spec.Conflict) bool { return old.What == x.What }
		if c.seen[key] || slices.ContainsFunc(c.running, func(old *api.ServiceSpec) bool {
			return slices.ContainsFunc(spec.Conflicts(c.next.Name, old, stack, other), isSame)
		}) {
			continue
		}
		c.seen[key] = true
		ours, theirs, way := "publishes", "already publishes", "choose another port, for example with a playbook param"
		if x.Route != nil {
			ours, theirs = "has a route for", "already serves"
			way = fmt.Sprintf("to move it without a gap, add take_over = %q to route()", stack)
		}
		if named := x.Route.GetTakeOver(); named != "" {
			way = fmt.Sprintf("take_over names stack %q; correct it, or remove the route from stack %q first",
				named, stack)
		}
		if !isPresent {
			theirs = "reserves until a release without it has succeeded"
			way = fmt.Sprintf("wait for that, or free it now with `orch stack stop %s`", stack)
		}
		if !c.mayChange(stack) {
			way = fmt.Sprintf("choose another one, or ask an operator who may deploy stack %q to free it", stack)
		}
		c.add(x.Origin, "service %q %s %s, which service %q of stack %q %s: %s",
			svc.Name, ours, x.What, other.Name, stack, theirs, way)
	}
}

// redirects reports the redirects that would be lost in a hand-over between a service and one of another stack, which
// has the services all.
func (c *claimCheck) redirects(svc *api.ServiceSpec, stack string, other *api.ServiceSpec, all []*api.ServiceSpec) {
	for _, theirs := range other.Routes {
		for _, ours := range svc.Routes {
			switch clash := spec.RouteClash(ours, theirs); {
			case clash == "" || !spec.HandsOver(c.next.Name, ours, stack, theirs):
			case ours.TakeOver == stack:
				if name := orphaned(theirs, ours, c.next.Services); name != "" {
					c.add(ours.Origin, "service %q takes over %s, to which stack %q redirects %s: add %[4]q to "+
						"redirect_from, or remove it from stack %[3]q first", svc.Name, clash, stack, name)
				}
			default:
				if name := orphaned(ours, theirs, all); name != "" {
					c.add(ours.Origin, "service %q redirects %s to %s, which stack %q takes over: add %[2]q to "+
						"redirect_from there", svc.Name, name, clash, stack)
				}
			}
		}
	}
}

// orphaned returns a host name that nobody would serve once a route is taken over by one of another stack, which has
// the given services; or "". A route's redirects end with it.
func orphaned(given, taker *api.RouteSpec, services []*api.ServiceSpec) string {
	if !spec.NameClashes(given, given.Host, taker) {
		return ""
	}
	for _, name := range given.RedirectFrom {
		has := func(r *api.RouteSpec) bool { return spec.NameClashes(given, name, r) }
		if !slices.ContainsFunc(services, func(s *api.ServiceSpec) bool { return slices.ContainsFunc(s.Routes, has) }) {
			return name
		}
	}
	return ""
}
