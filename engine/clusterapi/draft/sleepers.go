package draft

import (
	"context"
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/schedule"
	"orch/engine/simulate"
	"orch/engine/state"
)

// sleeperWarnings returns a warning for each sleeping service that a change, such as a release, keeps from waking.
func sleeperWarnings(before, after state.View, change string) (warnings []string) {
	for id, problem := range control.Stranded(before, after, time.Now()) {
		warnings = append(warnings, fmt.Sprintf("service %s is asleep, and after this %s %s", id, change, problem))
	}
	slices.Sort(warnings)
	return warnings
}

// Warnings returns the warnings of a draft that is about to be committed. It only simulates the release if that could
// take the room of a sleeping service, and for no longer than simulationTimeout: `orch doctor` reports the same
// afterward.
func (b *Builder) Warnings(ctx context.Context, d *Draft) []string {
	if mayTakeSleepersRoom(b.View(), d.Release.Spec) {
		ctx, cancel := context.WithTimeout(ctx, simulationTimeout)
		defer cancel()
		// The plan has the draft's warnings and the simulation's. If the simulation fails, the release goes on without
		// the latter.
		if p, err := b.simulate(ctx, d); err == nil {
			return p.Warnings
		}
	}
	return d.Warnings
}

// StartWarnings is like Warnings for a stack that is about to be started.
func (b *Builder) StartWarnings(ctx context.Context, stack string) []string {
	v := b.View()
	if st := v.Stack(stack); st.GetStopped() && mayTakeSleepersRoom(v, v.Release(stack, st.Release).GetSpec()) {
		ctx, cancel := context.WithTimeout(ctx, simulationTimeout)
		defer cancel()
		if after, err := simulate.Started(ctx, v, stack, b.Strategy, time.Now()); err == nil {
			return sleeperWarnings(v, after, "start")
		}
	}
	return nil
}

// mayTakeSleepersRoom reports whether both a stack and some sleeping service reserve anything.
func mayTakeSleepersRoom(v state.View, stack *api.StackSpec) bool {
	takesRoom := func(s *api.ServiceSpec) bool { return schedule.TakesRoom(s.Task) }
	needsRoom := func(svc *api.Service) bool { return state.IsAsleep(svc) && takesRoom(svc.Spec) }
	return slices.ContainsFunc(stack.GetServices(), takesRoom) && slices.ContainsFunc(v.AutoscaledServices(), needsRoom)
}
