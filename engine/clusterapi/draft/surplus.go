package draft

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// surplusNotes returns a note for each service that gets both a new version and a lower fixed count. Whatever the
// strategy, the count applies when the rollout begins, so a rollback has to start the surplus tasks again.
func surplusNotes(v state.View, stack *api.StackSpec) (all []string) {
	if v.Stack(stack.Name).GetStopped() {
		return nil
	}
	for _, s := range stack.Services {
		old := v.Service(spec.ServiceID(stack.Name, s.Name))
		if old.GetSpec().GetMode() != api.ModeReplicated || old.Removed {
			continue
		}
		hasFixedCount := s.Mode == api.ModeReplicated && s.Autoscale == nil && s.Replicas > 0
		if hasFixedCount && s.Replicas < state.Replicas(old) && spec.Version(s.Task) != old.Version {
			all = append(all, fmt.Sprintf("note: service %s goes from %d replicas to %d as soon as its rollout "+
				"starts, before the new version has proved healthy. To keep all %[2]d until then, lower the count "+
				"in a later deployment.", old.Id, state.Replicas(old), s.Replicas))
		}
	}
	return all
}
