package state

import (
	"cmp"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// Roles returns the roles that a task holds, sorted: those whose checks pass, whether or not it is ready. A task that
// is unreachable or being stopped holds none.
func Roles(t *api.Task) []string {
	if !Wanted(t) || t.Unreachable {
		return nil
	}
	return t.Status.GetRoles()
}

// RoleHolders returns the tasks of a service that hold a role, starting with the one that got it last. If the role
// is single, only that one gets its traffic.
func (v View) RoleHolders(service, role string) []*api.Task {
	all := slices.DeleteFunc(v.TasksOf(service), func(t *api.Task) bool { return !slices.Contains(Roles(t), role) })
	slices.SortStableFunc(all, func(a, b *api.Task) int { return cmp.Compare(b.RoleSince[role], a.RoleSince[role]) })
	return all
}

// roleSince returns a task's RoleSince after a report. The log orders the claims, because the clocks of nodes differ.
func (w *writer) roleSince(old *api.Task, s *api.TaskStatus) (since map[string]uint64) {
	for _, role := range s.Roles {
		if since == nil {
			since = map[string]uint64{}
		}
		since[role] = cmp.Or(old.RoleSince[role], w.index)
	}
	return since
}

// changesRoles reports whether a change of a task affects what the endpoint table says about its roles.
func (v View) changesRoles(old, t *api.Task) bool {
	if !maps.Equal(old.GetRoleSince(), t.RoleSince) {
		return true
	}
	differs := Wanted(old) != Wanted(t) || old.GetUnreachable() != t.Unreachable
	return differs && old.GetEpoch() > 0 && partOf(old).listed &&
		len(v.Version(t.ServiceId, t.Version).GetTask().GetRoles()) > 0
}

// serviceRoles returns the roles of a service's versions, each with a virtual address in the networks of those
// versions.
func (w *writer) serviceRoles(svc *api.Service) []*api.ServiceRole {
	byName, given := map[string]*api.ServiceRole{}, map[string]bool{}
	for network, a := range svc.Addresses {
		given[addressKey(network, a)] = true
	}
	before := map[string]map[string]string{}
	for _, r := range svc.Roles {
		before[r.Name] = r.Addresses
	}
	for _, v := range w.versionsOf(svc.Id) {
		for _, declared := range v.Task.GetRoles() {
			r := byName[declared.Name]
			if r == nil {
				r = &api.ServiceRole{Name: declared.Name, Addresses: map[string]string{}}
				maps.Copy(r.Addresses, before[r.Name])
				byName[r.Name] = r
			}
			for _, network := range v.Task.Networks {
				if r.Addresses[network] != "" {
					continue
				}
				// The row isn't written yet, so a network that is full offers its last address again.
				if a := w.address(NetworkID(svc.Stack, network)); a != "" && !given[addressKey(network, a)] {
					r.Addresses[network], given[addressKey(network, a)] = a, true
				}
			}
		}
	}
	inOrder := func(a, b *api.ServiceRole) int { return cmp.Compare(a.Name, b.Name) }
	return slices.SortedFunc(maps.Values(byName), inOrder)
}

// ServedRoles returns the roles of a service that have a name, as its spec declares them. A role that the spec has
// dropped stays until that spec is stable. After that, its addresses are only reserved for a rollback.
func ServedRoles(svc *api.Service) (all []*api.ServiceRole) {
	for _, r := range svc.GetRoles() {
		declared := cmp.Or(spec.FindRole(svc.Spec.GetTask(), r.Name), spec.FindRole(svc.StableSpec.GetTask(), r.Name))
		if declared != nil {
			all = append(all, &api.ServiceRole{Name: r.Name, Single: declared.Single, Addresses: r.Addresses})
		}
	}
	return all
}
