package draft

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A service may have replicasAnywhere tasks, or replicasPerNode for each node. More is a mistake, which would use up
// the memory of a small cluster's engines.
const (
	replicasAnywhere = 100_000
	replicasPerNode  = 1000
)

// checkSize returns an error if a service grows far beyond what the cluster's nodes could run.
func checkSize(v state.View, stack *api.StackSpec) error {
	nodes, _ := v.Size()
	limit := max(replicasAnywhere, nodes*replicasPerNode)
	for _, svc := range stack.Services {
		running := spec.MaxReplicas(v.Service(spec.ServiceID(stack.Name, svc.Name)).GetSpec())
		if n := spec.MaxReplicas(svc); int(n) > limit && n > running {
			what := "replicas"
			if svc.Autoscale != nil {
				what = "the max of autoscale"
			}
			return refusal(Invalid, fmt.Errorf(
				"service %q: %s is %d, more than the %d that one service may have in this cluster; "+
					"lower it, or add nodes until there is one for every %d",
				svc.Name, what, n, limit, replicasPerNode))
		}
	}
	return nil
}
