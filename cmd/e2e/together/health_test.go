package together

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/verdict"
)

// This file is the dumb twin of the judge in engine/verdict. It compares what is declared with what the simulated
// agents run, and reads no status that they have reported. A node that is cut off serves nobody.

// maxWakeTime is how long a service that was woken may still count as asleep, because the nodes hold its requests.
const maxWakeTime = 2 * time.Minute

// checkHealth returns an error if the health of a service isn't what its agents run.
func (c *cluster) checkHealth(svc *api.Service, health *api.HealthVerdict) error {
	if c.areReportsDue {
		return nil // no engine can know yet what has happened
	}
	if possible := c.possibleHealths(svc); !slices.Contains(possible, health.State) {
		return fmt.Errorf("a service that is %s counts as %s: %s has %v",
			strings.Join(possible, " or "), health.State, svc.Id, health)
	}
	if n := c.Serving(svc.Id); svc.Spec.Mode != api.ModeJob && n != int(health.Serving) {
		return fmt.Errorf("the serving slots are miscounted: %s has %d, not %d", svc.Id, n, health.Serving)
	}
	return nil
}

// possibleHealths returns the health of a service. There are two if it depends on whether a task could start, which the
// agents don't show. checkServices tries that out for services that sleep.
func (c *cluster) possibleHealths(svc *api.Service) []string {
	wanted := c.countWanted(svc)
	serving := c.ServingSlots(svc.Id)
	switch {
	case svc.Removed || c.State.View().Stack(svc.Stack).Stopped:
		return []string{api.HealthStopped}
	case svc.Spec.Mode == api.ModeJob:
		return possibleHealthsOfJob(svc)
	case state.IsAsleep(svc):
		return []string{api.HealthAsleep, api.HealthDown}
	case wanted == 0:
		return []string{api.HealthStopped}
	case len(serving) == 0 && c.hasJustWoken(svc):
		return []string{api.HealthAsleep, api.HealthDown}
	case len(serving) == 0:
		return []string{api.HealthDown}
	case c.countReplicas(serving) < wanted:
		return []string{api.HealthDegraded}
	}
	return []string{api.HealthOK}
}

func possibleHealthsOfJob(job *api.Service) []string {
	run := job.Run
	isScheduled := job.Spec.Job.GetSchedule() != ""
	hasFailed := run.GetOutcome() == api.OutcomeFailed && run.Version == job.Version
	if isScheduled && hasFailed && run == state.DeclaredRun(job) {
		return []string{api.HealthDegraded}
	}
	return []string{api.HealthOK, api.HealthDegraded}
}

func (c *cluster) hasJustWoken(svc *api.Service) bool {
	_, wake := state.LastSleep(svc)
	return wake != nil && c.Now.Sub(wake.At.AsTime()) < maxWakeTime
}

// countWanted returns how many replicas a service is to have.
func (c *cluster) countWanted(svc *api.Service) (n int) {
	if svc.Spec.Mode != api.ModeGlobal {
		return int(state.Replicas(svc))
	}
	v := c.State.View()
	for _, node := range v.Nodes() {
		keepsItsSlot := state.IsRegular(v.Slot(svc.Id + "." + node.Name)) // as a paused node does
		if node.Availability == api.NodeActive || keepsItsSlot {
			n++
		}
	}
	return n
}

// countReplicas returns how many replicas some slots stand for. A canary only becomes one when it is promoted.
func (c *cluster) countReplicas(slots map[string]bool) int {
	v := c.State.View()
	replicas := map[string]bool{}
	for id := range slots {
		if state.SlotRoleOf(v.Slot(id)) == state.SlotStandingIn {
			id, _ = state.TwinOf(id)
		}
		if state.IsRegular(v.Slot(id)) {
			replicas[id] = true
		}
	}
	return len(replicas)
}

// healthOfStack returns the health that a stack must have, given that of its services.
func (c *cluster) healthOfStack(stack *api.StackStatus) string {
	if stack.Stopped || stack.Removed {
		return api.HealthStopped
	}
	hasFault := slices.ContainsFunc(stack.Services, func(s *api.ServiceStatus) bool {
		return verdict.OfService(stack, s).HasFault()
	})
	servesAlready := c.State.View().Stack(stack.Stack).StableRelease != 0 &&
		slices.ContainsFunc(stack.Services, func(s *api.ServiceStatus) bool { return s.Health.Serving > 0 })
	has := map[string]bool{}
	for _, s := range stack.Services {
		if servesAlready && s.Health.Cause.GetCode() == api.CauseFirstStart {
			has[api.HealthDegraded] = true
			continue
		}
		isQuietJob := s.Mode == api.ModeJob && s.Health.State == api.HealthOK
		change := verdict.OfService(stack, s).Change.State
		isHeldUp := change == api.ChangeBlocked || change == api.ChangeAwaitingOperator
		yieldsToFault := hasFault && s.Health.Cause.GetCode() == api.CauseFirstStart && !isHeldUp
		if !isQuietJob && !yieldsToFault && s.Health.Cause.GetCode() != api.CauseRemoved {
			has[s.Health.State] = true
		}
	}
	worstFirst := []string{api.HealthDown, api.HealthDegraded, api.HealthOK, api.HealthAsleep, api.HealthStopped}
	for _, health := range worstFirst {
		if has[health] {
			return health
		}
	}
	return api.HealthOK
}
