package state

import (
	"orch/engine/api"
	"orch/engine/spec"
)

// SelfHealingSet is the command set since which the engine replaces tasks that stay unready, and spreads replicas that
// are all on one node. An upgrade restarts no task, so a stack only begins with its next deployment.
const SelfHealingSet = 15

// IsSelfHealing reports whether the engine may replace a service's running tasks without being asked. Tasks with roles
// are left to their own program, which may need a quorum.
func (v View) IsSelfHealing(svc *api.Service) bool {
	if !v.Stack(svc.Stack).GetSelfHealing() || len(svc.Roles) > 0 {
		return false
	}
	// A release judges the tasks that it has changed, and must see them fail.
	step := Step(v.Underway(svc.Stack), svc.Name).GetState()
	return v.Settled(svc) && step != api.StepBegun && step != api.StepRestoring
}

// HasTurnedUnready reports whether a task that has been ready fails its health check.
func HasTurnedUnready(t *api.Task) bool {
	status := t.Status
	isRunning := Wanted(t) && status.GetState() == api.TaskState_TASK_STATE_RUNNING
	return isRunning && !status.Ready && status.UnreadySince != nil && status.UnobservedSince == nil
}

// HoldsData reports whether a task writes to a volume or a host's folder, or has data in its container or configs.
func (v View) HoldsData(t *api.Task) bool {
	hasOwnData := len(t.Status.GetImageVolumes()) > 0 || len(t.Status.GetWrittenFiles()) > 0
	return hasOwnData || spec.HasData(v.Version(t.ServiceId, t.Version).GetTask())
}
