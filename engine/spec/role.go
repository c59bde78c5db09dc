package spec

import (
	"cmp"
	"errors"
	"fmt"
	"unicode"

	"orch/engine/api"
)

// CheckRoleName returns why a role can't have a name, or nil. In ROLE.SERVICE, it takes the place of a slot's number or
// of "tasks".
func CheckRoleName(name string) error {
	switch {
	case !IsName(name) || unicode.IsDigit(rune(name[0])):
		return errors.New("use 1 to 63 of a-z, 0-9 and -, starting with a letter and ending with a letter or digit")
	case name == "tasks":
		return errors.New("tasks.SERVICE already resolves to all ready tasks, so choose another name")
	}
	return nil
}

// RolesConflict returns why a service can't have its roles, or "".
func RolesConflict(s *api.ServiceSpec) string {
	if len(s.Task.GetRoles()) > 0 && s.Mode != api.ModeReplicated {
		return `roles need mode "replicated": the name ROLE.SERVICE of a global service could also mean a node's task`
	}
	return ""
}

// PortRoleConflict returns why a port can't have its role, whatever its service, or "".
func PortRoleConflict(p *api.PortSpec) string {
	switch {
	case p.Role == "":
		return ""
	case p.Mode == api.PortHost:
		return `role is for mode "ingress"; in mode "host" every task holds the port itself`
	case p.Publish == 0:
		return fmt.Sprintf("role is for published ports: add publish, or let tasks connect to %s.SERVICE", p.Role)
	case p.Protocol != api.ProtocolTCP:
		return `role is for protocol "tcp", which also carries HTTP`
	}
	return ""
}

// checkRoles checks the roles of a service, and the ports that refer to them.
func (v *validator) checkRoles(s *api.ServiceSpec) {
	if why := RolesConflict(s); why != "" {
		v.problem(s.Origin, "service %q: %s", s.Name, why)
	}
	seen := map[string]bool{}
	for _, r := range s.Task.Roles {
		origin := cmp.Or(r.Check.GetOrigin(), s.Origin)
		if err := CheckRoleName(r.Name); err != nil {
			v.problem(origin, "service %q: role name %q: %v", s.Name, r.Name, err)
		}
		if seen[r.Name] {
			v.problem(origin, "service %q: role %q is declared twice", s.Name, r.Name)
		}
		seen[r.Name] = true
		v.oneOf(origin, "service", s.Name, "the check of role "+r.Name, r.Check.GetType(),
			api.HealthHTTP, api.HealthTCP, api.HealthCmd)
	}
	for _, p := range s.Ports {
		origin := cmp.Or(p.Origin, s.Origin)
		if why := PortRoleConflict(p); why != "" {
			v.problem(origin, "service %q: port %d: %s", s.Name, p.Target, why)
		} else if p.Role != "" && !seen[p.Role] {
			v.problem(origin, "service %q: port %d is for role %q, which the service doesn't have: add it to roles",
				s.Name, p.Target, p.Role)
		}
	}
}
