package endpoints

import (
	"cmp"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// withRolePorts returns a service's row with its published ports for roles among the others. The engine sends
// them separately, because an older agent would route them to any ready task.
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
	if e.Stopping {
		return 0
	}
	since := e.RoleSince[role]
	l, known := local[e.TaskId]
	if e.NodeId != node || !known {
		return since
	}
	if !slices.Contains(l.Roles, role) {
		return 0
	}
	if since == 0 {
		return math.MaxUint64 // so a failover to this node's task works here without an engine
	}
	return since
}

// holders returns the tasks that get the new connections for a role, and the others that keep the connections they
// have. Those are unreachable, which may only mean that their agent is restarting.
func (t *table) holders(service, role, node string, local map[string]Local) (active, unreachable []*api.Endpoint) {
	for _, e := range t.byService[service] {
		if claim(e, role, node, local) == 0 {
			continue
		}
		if e.Unreachable && e.NodeId != node {
			unreachable = append(unreachable, e)
		} else {
			active = append(active, e)
		}
	}
	isSingle := func(r *api.ServiceRole) bool { return r.Name == role && r.Single }
	if len(active) == 0 || !slices.ContainsFunc(t.services[service].GetRoles(), isSingle) {
		return active, unreachable
	}
	// The latest claim to a single role wins. All other holders lose their connections, so that a former primary gets
	// no more writes.
	latest := slices.MaxFunc(active, func(a, b *api.Endpoint) int {
		return cmp.Compare(claim(a, role, node, local), claim(b, role, node, local))
	})
	return []*api.Endpoint{latest}, nil
}

// routeToRole makes the route of a published port lead to the holders of its role, as far as they are among reached.
func (t *table) routeToRole(
	r *api.Route, p *api.PortSpec, reached []*api.Endpoint, node string, local map[string]Local,
) {
	r.ForRole = true
	r.Steered = false
	r.Targets = nil
	active, unreachable := t.holders(r.Service, p.Role, node, local)
	for _, e := range active {
		if target := t.target(e, p, node, local); target != nil && slices.Contains(reached, e) {
			r.Targets = append(r.Targets, target)
		}
	}
	for _, e := range unreachable {
		r.Kept = append(r.Kept, e.TaskId)
	}
}

// mergeRoles handles a port that one service takes over from another, if either of them publishes it for a role. The
// proxy then resets all connections to tasks that are neither targets nor in Kept. That must not hit the draining tasks
// of a service without a role, so all of its tasks are added to Kept.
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
	network, address    string
	active, unreachable []*api.Endpoint // see holders
}

func (t *table) roleVirtuals(node string, local map[string]Local) (all []roleVirtual) {
	for id, s := range t.services {
		for _, r := range s.Roles {
			active, unreachable := t.holders(id, r.Name, node, local)
			for network, address := range r.Addresses {
				all = append(all, roleVirtual{network, address, active, unreachable})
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
