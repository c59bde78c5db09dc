package status

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// roles returns the tasks that have each role of a service. Those on nodes that are down don't count.
func (s *summary) roles() (all []*api.RoleStatus) {
	if s.svc.Removed {
		return nil
	}
	for _, r := range s.svc.Spec.GetTask().GetRoles() {
		role := &api.RoleStatus{Name: r.Name, Single: r.Single}
		for _, t := range s.view.RoleHolders(s.svc.Id, r.Name) {
			if !hasStaleStatus(t, s.node(t.NodeId)) {
				role.Tasks = append(role.Tasks, t.Id)
			}
		}
		all = append(all, role)
	}
	return all
}

// withHeldRoles returns a task whose status has only the roles that it holds, instead of the last ones that its node
// has reported. A task holds none if it is stopping, has ended, or is unreachable.
func withHeldRoles(t *api.Task, n *api.Node) *api.Task {
	if len(t.GetStatus().GetRoles()) > 0 && (len(state.Roles(t)) == 0 || hasStaleStatus(t, n)) {
		t = proto.CloneOf(t)
		t.Status.Roles, t.RoleSince = nil, nil
	}
	return t
}
