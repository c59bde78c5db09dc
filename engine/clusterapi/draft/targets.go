package draft

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// RollbackTargets returns the specs that a rollback of a stack, or of one of its services, would deploy if it named no
// release. Package keep protects their images from pruning. An error only means that there is no such rollback.
func RollbackTargets(v state.View, stack string) []*api.ServiceSpec {
	var all []*api.ServiceSpec
	if number, err := rollbackTarget(v, stack); err == nil {
		all = slices.Clone(v.Release(stack, number).GetSpec().GetServices())
	}
	for _, svc := range v.ServicesOf(stack) {
		if r, err := serviceRollbackTarget(v, svc.Id); err == nil {
			all = append(all, serviceIn(r, svc.Name))
		}
	}
	return all
}
