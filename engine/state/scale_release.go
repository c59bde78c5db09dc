package state

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// What releases do to the count of a service with autoscale. They keep it, unless it is outside their bounds, or 0
// although they have to show that a task works.

// countUnder returns the count that a service would have with the spec s. old is nil if the service is new.
func countUnder(old *api.Service, s *api.ServiceSpec) int32 {
	scale := old.GetScale()
	if scale == nil && old.GetSpec().GetMode() == api.ModeReplicated {
		// A service that gets autoscale starts from the fixed count that it had.
		scale = &api.Scale{Count: max(old.Spec.Replicas, 1)}
	}
	return Replicas(&api.Service{Spec: s, Scale: scale})
}

// keepCount sets the Scale of svc, a copy of the row old that may have another spec. old is nil if the service is new.
func (w *writer) keepCount(old, svc *api.Service) {
	bounds := svc.Spec.GetAutoscale()
	svc.Scale = old.GetScale()
	if bounds == nil {
		if svc.StableSpec.GetAutoscale() == nil { // otherwise a rollback returns to the count and the pin
			svc.Scale = nil
		}
		return
	}
	count := countUnder(old, svc.Spec)
	svc.Scale = &api.Scale{Count: count, Pinned: svc.Scale.GetPinned(), Changes: svc.Scale.GetChanges()}
	if old.GetSpec().GetMode() == api.ModeReplicated && count != Replicas(old) {
		w.changeScale(svc, &api.ScaleChange{
			Kind: api.ScaleBounds, From: Replicas(old), To: count,
			ReasonPhrase: phrase.ScaleBounds(bounds.Min, bounds.Max),
		})
	}
}

// wakeFor gives svc, a copy of a row, one task for a release if it is asleep.
func (w *writer) wakeFor(release uint64, svc *api.Service) {
	if IsAsleep(svc) {
		w.changeScale(svc, &api.ScaleChange{Kind: api.ScaleWake, To: 1, ReasonPhrase: phrase.ScaleRelease(release)})
	}
}

// wakeForStep wakes the service of a step that starts now, if its tasks are what the release judges. In any later
// entry, the step could be done already, since a sleeping service is converged. A rollout wakes its service itself.
func (w *writer) wakeForStep(r *api.Release, step *api.ReleaseStep) {
	old := w.Service(spec.ServiceID(r.Stack, step.Service))
	if IsAsleep(old) && (step.Action == api.ActionCreate || step.Action == api.ActionReload) {
		svc := shallowService(old)
		w.wakeFor(r.Number, svc)
		w.put(serviceTable, svc)
	}
}

// hasOtherBounds reports whether two specs differ in the counts that their autoscale allows.
func hasOtherBounds(a, b *api.ServiceSpec) bool {
	x, y := a.GetAutoscale(), b.GetAutoscale()
	return x.GetMin() != y.GetMin() || x.GetMax() != y.GetMax()
}
