package access

import (
	"slices"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
)

// mayTakeOver returns an error unless an operator may change the stacks that a release takes routes from. That isn't
// required for requests that the stack's routes claim already, so a limited operator can go on deploying it.
// For example, an admin deploys stack shop2 with a route that has take_over = "shop". An operator who is limited to
// shop2 may deploy that route again, but may not change which requests it takes.
func mayTakeOver(v state.View, id ca.Identity, next *api.StackSpec) error {
	for _, svc := range next.GetServices() {
		for _, r := range svc.Routes {
			if r.TakeOver == "" || isClaimed(v, next.Name, r) {
				continue
			}
			if err := MayChange(v, id, r.TakeOver); err != nil {
				return err
			}
		}
	}
	return nil
}

// isClaimed reports whether one of the current routes of a stack already takes over the same host name and path as r.
// Any other path, even a narrower one, needs the permission again.
func isClaimed(v state.View, stack string, r *api.RouteSpec) bool {
	for _, svc := range v.ServicesOf(stack) {
		if svc.Removed {
			continue
		}
		for _, current := range svc.Spec.GetRoutes() {
			if current.TakeOver == r.TakeOver && coversRoute(current, r) {
				return true
			}
		}
	}
	return false
}

// coversRoute reports whether next matches the same requests as current, and redirects no further host names.
func coversRoute(current, next *api.RouteSpec) bool {
	if current.Host != next.Host || current.Path != next.Path || current.Prefix != next.Prefix {
		return false
	}
	if spec.SeesRequests(current) != spec.SeesRequests(next) {
		return false // a route with TLS passthrough takes all paths
	}
	for _, name := range next.RedirectFrom {
		if !slices.Contains(current.RedirectFrom, name) {
			return false
		}
	}
	return true
}
