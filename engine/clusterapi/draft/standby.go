package draft

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// standbyWarnings returns a warning for each service that gets a third version while its old tasks stand by. A rollout
// stands by while its new version has all traffic, and the old tasks still run in case it fails. A newer release
// cancels that rollout, unless its policy makes releases queue.
func standbyWarnings(v state.View, stack *api.StackSpec) (all []string) {
	for _, s := range stack.Services {
		id := spec.ServiceID(stack.Name, s.Name)
		r := v.Rollout(v.Service(id).GetRolloutId())
		if !state.IsStandingBy(r) || r.Policy.GetSupersede() == api.SupersedeQueue {
			continue
		}
		if next := spec.Version(s.Task); next != r.FromVersion && next != r.ToVersion {
			all = append(all, fmt.Sprintf("warning: release %d of %s is still in its standby, so this release first "+
				"returns the traffic to the version before it. To avoid that, end the standby before you deploy: "+
				"orch rollout promote %[2]s --full", r.Release, id))
		}
	}
	return all
}
