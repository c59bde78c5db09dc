package metrics

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/verdict"
)

var (
	stackHealth   = gauge("stack_health", stateSetHelp("a stack's health", verdict.Healths), "stack", "state")
	stackChange   = gauge("stack_change", stateSetHelp("a stack's last change", verdict.Changes), "stack", "state")
	serviceHealth = gauge("service_health", stateSetHelp("a service's health", verdict.Healths),
		"stack", "service", "state")
	serviceChange = gauge("service_change", stateSetHelp("a service's last change", verdict.Changes),
		"stack", "service", "state")
)

func stateSetHelp(subject string, states []string) string {
	return "1 for the current state of " + subject + ", and 0 for the others: " + strings.Join(states, ", ") + "."
}

// verdicts adds the health and the change of a stack and of its services.
func (out samples) verdicts(stack *api.StackStatus) {
	v := verdict.OfStack(stack)
	out.stateSet(stackHealth, verdict.Healths, v.Health.State, stack.Stack)
	out.stateSet(stackChange, verdict.Changes, v.Change.State, stack.Stack)
	for _, svc := range stack.Services {
		v := verdict.OfService(stack, svc)
		out.stateSet(serviceHealth, verdict.Healths, v.Health.State, stack.Stack, svc.Name)
		out.stateSet(serviceChange, verdict.Changes, v.Change.State, stack.Stack, svc.Name)
	}
}

// stateSet adds a sample for each state, so that no series appears or vanishes when the state changes.
func (out samples) stateSet(m family, states []string, current string, labels ...string) {
	for _, state := range states {
		out.flag(m, state == current, slices.Concat(labels, []string{state})...)
	}
}
