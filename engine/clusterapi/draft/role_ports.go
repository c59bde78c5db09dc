package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// rolePortWarnings returns a warning for each published port that switches to a role which running tasks don't check.
// The port switches when the rollout begins, but only new tasks can have the role.
func rolePortWarnings(v state.View, stack *api.StackSpec) (all []string) {
	if v.Stack(stack.Name).GetStopped() {
		return nil
	}
	for _, s := range stack.Services {
		id := spec.ServiceID(stack.Name, s.Name)
		for _, p := range s.Ports {
			switches := func(old *api.PortSpec) bool { return old.Publish == p.Publish && old.Role != p.Role }
			lacksRole := func(t *api.Task) bool {
				return state.Wanted(t) && spec.FindRole(v.Version(id, t.Version).GetTask(), p.Role) == nil
			}
			if p.Role != "" && slices.ContainsFunc(v.Service(id).GetSpec().GetPorts(), switches) &&
				slices.ContainsFunc(v.TasksOf(id), lacksRole) {
				all = append(all, fmt.Sprintf("Port %d of service %s will be down until a new task has the role %q, "+
					"because running tasks don't check that role. To avoid this, deploy the new roles first, and "+
					"change the port in a second release.", p.Publish, id, p.Role))
			}
		}
	}
	return all
}
