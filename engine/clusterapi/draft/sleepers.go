package draft

import (
	"context"
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/schedule"
	"orch/engine/state"
)

// stranded returns a warning for each sleeping service that a release keeps from waking.
func stranded(before, after state.View) (warnings []string) {
	for id, problem := range control.Stranded(before, after, time.Now()) {
		warnings = append(warnings, fmt.Sprintf("service %s is asleep, and after this release %s", id, problem))
	}
	slices.Sort(warnings)
	return warnings
}

// Warnings returns the warnings of a draft that is about to be committed. It only simulates the release if that could
// take the room of a sleeping service, and for no longer than lookFor: `orch doctor` reports the same afterward.
func (b *Builder) Warnings(ctx context.Context, d *Draft) []string {
	takesRoom := func(s *api.ServiceSpec) bool { return schedule.TakesRoom(s.Task) }
	needsRoom := func(svc *api.Service) bool { return state.IsAsleep(svc) && takesRoom(svc.Spec) }
	if slices.ContainsFunc(d.Release.Spec.GetServices(), takesRoom) &&
		slices.ContainsFunc(b.View().AutoscaledServices(), needsRoom) {
		ctx, cancel := context.WithTimeout(ctx, lookFor)
		defer cancel()
		if p, err := b.simulate(ctx, d); err == nil {
			return p.Warnings
		}
	}
	return d.Warnings
}
