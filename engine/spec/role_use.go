package spec

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
)

// FindRole returns the role of a task with that name, or nil.
func FindRole(t *api.TaskSpec, name string) *api.Role {
	for _, r := range t.GetRoles() {
		if r.Name == name {
			return r
		}
	}
	return nil
}

// PublishesOnlyRoles reports whether a service has no routes, and publishes ports that all have a role. Those follow
// their role, so a strategy can't steer any traffic.
func PublishesOnlyRoles(s *api.ServiceSpec) bool {
	hasRole := func(p *api.PortSpec) bool { return p.Role != "" }
	isSteered := func(p *api.PortSpec) bool { return isBehindIngress(p) && !hasRole(p) }
	return len(s.Routes) == 0 && slices.ContainsFunc(s.Ports, hasRole) && !slices.ContainsFunc(s.Ports, isSteered)
}

// LacksRole says that a service doesn't declare a role, and which ones it does. It returns "" if the service has the
// role, or if role is empty.
func LacksRole(s *api.ServiceSpec, role string) string {
	names := Names(s.GetTask().GetRoles())
	switch {
	case role == "" || FindRole(s.GetTask(), role) != nil:
		return ""
	case names == nil:
		return fmt.Sprintf("%q has no role %q, because it declares no roles", s.GetName(), role)
	}
	return fmt.Sprintf("%q has no role %q; it declares %s", s.GetName(), role, strings.Join(names, ", "))
}
