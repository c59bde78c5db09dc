package clusterapi

import (
	"context"
	"time"

	"orch/engine/api"
	"orch/engine/monitor/history"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// planLimits keep a silent node from delaying a plan. The answers are small, so more nodes are asked at once.
var planLimits = gatherLimits{nodesAtOnce: 32, queryTimeout: time.Second, totalTimeout: time.Second}

// memoryLimitWarnings returns a warning for each service whose next memory limit is below its peak of the last week.
// Nodes that don't answer are left out: a peak on the others is still a fact, and no warning promises nothing.
func memoryLimitWarnings(ctx context.Context, v state.View, sessions Nodes, next *api.StackSpec) []string {
	// Every operator may plan any stack, which must not reveal the history of another team's.
	if checkHistoryAccess(v, ca.From(ctx), next.Name) != nil {
		return nil
	}
	services := history.ServicesToCheck(v, next)
	if len(services) == 0 {
		return nil
	}
	selection := history.Selection{
		Last: history.LimitRange, MaxSteps: int(history.LimitRange / time.Hour), Nodes: v.Nodes(), Services: services,
	}
	return history.LimitWarnings(v, next, gatherHistory(ctx, v, sessions, selection, planLimits))
}
