package endpoints

import (
	"cmp"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// withRolePorts returns a service's row with its published ports for roles among the others.
func withRolePorts(s *api.EndpointService) *api.EndpointService {
	if len(s.RolePorts) == 0 {
		return s
	}
	s = proto.CloneOf(s)
	s.Ports = slices.DeleteFunc(s.Ports, func(p *api.PortSpec) bool { return p.Role != "" })
	s.Ports = append(s.Ports, s.RolePorts...)
	return s
}

// claim returns a number that is higher the later a task has got a role, or 0 if it doesn't have it. A node knows the
// roles of its own tasks first, and one that the table doesn't have yet is the latest.
func claim(e *api.Endpoint, role, node string, local map[string]Local) uint64 {
	l, known := local[e.TaskId]
	switch {
	case e.Stopping:
		return 0
	case e.NodeId != node || !known:
		return e.RoleSince[role]
	case slices.Contains(l.Roles, role):
		return cmp.Or(e.RoleSince[role], math.MaxUint64)
	}
	return 0
}

// holders returns the tasks that get the new connections for a role, and the others that keep the connections they
// have. Those are unreachable, which may only mean that their agent is restarting.
func (t *table) holders(service, role, node string, local map[string]Local) (open, kept []*api.Endpoint) {
	for _, e := range t.byService[service] {
		if claim(e, role, node, local) == 0 {
			continue
		}
		if e.Unreachable && e.NodeId != node {
			kept = append(kept, e)
		} else {
			open = append(open, e)
		}
	}
	isSingle := func(r *api.ServiceRole) bool { return r.Name == role && r.Single }
	if len(open) == 0 || !slices.ContainsFunc(t.services[service].GetRoles(), isSingle) {
		return open, kept
	}
	// The latest claim to a single role wins. All other holders lose their connections, so that a former primary gets
	// no more writes.
	latest := slices.MaxFunc(open, func(a, b *api.Endpoint) int {
		return cmp.Compare(claim(a, role, node, local), claim(b, role, node, local))
	})
	return []*api.Endpoint{latest}, nil
}

// leadToRole makes the route of a published port lead to the holders of its role, as far as they are among reached.
func (t *table) leadToRole(
	r *api.Route, p *api.PortSpec, reached []*api.Endpoint, node string, local map[string]Local,
) {
	r.ForRole = true
	r.Steered = false
	r.Targets = nil
	open, kept := t.holders(r.Service, p.Role, node, local)
	for _, e := range open {
		if target := t.target(e, p, node, local); target != nil && slices.Contains(reached, e) {
			r.Targets = append(r.Targets, target)
		}
	}
	for _, e := range kept {
		r.Kept = append(r.Kept, e.TaskId)
	}
}

// mergeRoles makes the route of a port that two services share end connections with a role if either one has a role.
// Connections to the tasks of a service without one are kept, so that they can still drain.
func (t *table) mergeRoles(into, other *api.Route) {
	if !into.ForRole && !other.ForRole {
		return
	}
	into.Kept = append(into.Kept, other.Kept...)
	for _, r := range []*api.Route{into, other} {
		if !r.ForRole {
			for _, e := range t.byService[r.Service] {
				into.Kept = append(into.Kept, e.TaskId)
			}
		}
	}
	into.ForRole = true
}

// roleVirtual is the virtual address of a role in one network.
type roleVirtual struct {
	network, address string
	open, kept       []*api.Endpoint // see holders
}

func (t *table) roleVirtuals(node string, local map[string]Local) (all []roleVirtual) {
	for id, s := range t.services {
		for _, r := range s.Roles {
			open, kept := t.holders(id, r.Name, node, local)
			for network, address := range r.Addresses {
				all = append(all, roleVirtual{network, address, open, kept})
			}
		}
	}
	return all
}

// answering returns the sorted addresses of tasks in a network, without the silent ones.
func (t *table) answering(network string, tasks []*api.Endpoint) (all []string) {
	for _, e := range tasks {
		if a := e.Addresses[network]; a != "" && !t.silent[a] {
			all = append(all, a)
		}
	}
	slices.SortFunc(all, compareAddresses)
	return all
}

// roleNames returns the virtual addresses of a service's roles in a network, by role.
func roleNames(s *api.EndpointService, network string) (all map[string]string) {
	for _, r := range s.Roles {
		if a := r.Addresses[network]; a != "" {
			if all == nil {
				all = map[string]string{}
			}
			all[r.Name] = a
		}
	}
	return all
}
