package state

import (
	"cmp"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// A role, such as the primary of a database, is held by the tasks that pass its check. It has its own virtual
// addresses, which lead to those tasks.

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
	var all []*api.Task
	for _, t := range v.TasksOf(service) {
		if slices.Contains(Roles(t), role) {
			all = append(all, t)
		}
	}
	slices.SortStableFunc(all, func(a, b *api.Task) int { return cmp.Compare(b.RoleSince[role], a.RoleSince[role]) })
	return all
}

// roleSince returns, for each role in a task's new status, the index of the entry that first reported it. Indexes tell
// which task got a role last, which times couldn't, because the clocks of nodes differ.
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
	// A task that is being stopped or is unreachable holds no roles, whatever it has reported.
	if Wanted(old) == Wanted(t) && old.GetUnreachable() == t.Unreachable {
		return false
	}
	// So the change matters for any task in the table whose version declares roles.
	wasListed := old.GetEpoch() > 0 && endpointOf(old).listed // a task without an epoch has never been in the table
	return wasListed && len(v.Version(t.ServiceId, t.Version).GetTask().GetRoles()) > 0
}

// serviceRoles returns the roles of a service's versions, each with a virtual address in the networks of those
// versions. A role keeps the addresses that it has.
func (w *writer) serviceRoles(svc *api.Service) []*api.ServiceRole {
	allocated := map[string]bool{}
	for network, address := range svc.Addresses {
		allocated[addressKey(network, address)] = true
	}
	formerAddresses := map[string]map[string]string{} // by role
	for _, role := range svc.Roles {
		formerAddresses[role.Name] = role.Addresses
	}
	roles := map[string]*api.ServiceRole{}
	for _, version := range w.versionsOf(svc.Id) {
		for _, declared := range version.Task.GetRoles() {
			role := roles[declared.Name]
			if role == nil {
				role = &api.ServiceRole{Name: declared.Name, Addresses: map[string]string{}}
				maps.Copy(role.Addresses, formerAddresses[role.Name])
				roles[role.Name] = role
			}
			w.addRoleAddresses(role, svc.Stack, version.Task.Networks, allocated)
		}
	}
	byName := func(a, b *api.ServiceRole) int { return cmp.Compare(a.Name, b.Name) }
	return slices.SortedFunc(maps.Values(roles), byName)
}

// addRoleAddresses gives a role an address in each of the networks where it has none. allocated collects the addresses
// of its service, by addressKey.
func (w *writer) addRoleAddresses(role *api.ServiceRole, stack string, networks []string, allocated map[string]bool) {
	for _, network := range networks {
		if role.Addresses[network] != "" {
			continue
		}
		address := w.allocateAddress(NetworkID(stack, network))
		key := addressKey(network, address)
		// Addresses only count as taken once the service's row is written. So a network that is nearly full may offer
		// an address that this service has just got. The role then stays without one.
		if address != "" && !allocated[key] {
			role.Addresses[network] = address
			allocated[key] = true
		}
	}
}

// ServedRoles returns the roles of a service that clients can connect to, as its spec declares them. A role that the
// spec has dropped stays until that spec is stable. After that, its addresses are only reserved for a rollback.
func ServedRoles(svc *api.Service) (all []*api.ServiceRole) {
	for _, r := range svc.GetRoles() {
		declared := cmp.Or(spec.FindRole(svc.Spec.GetTask(), r.Name), spec.FindRole(svc.StableSpec.GetTask(), r.Name))
		if declared != nil {
			all = append(all, &api.ServiceRole{Name: r.Name, Single: declared.Single, Addresses: r.Addresses})
		}
	}
	return all
}
