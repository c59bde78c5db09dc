package state

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// What releases do to the count of a service with autoscale. A service that was scaled to 7 keeps 7 tasks through a
// release, with two exceptions. The count is moved into the release's bounds. And a sleeping service is woken, because
// only a task can show that the release works.

// replicasWithSpec returns the count that a service would have with the spec s. old is nil if the service is new.
func replicasWithSpec(old *api.Service, s *api.ServiceSpec) int32 {
	scale := old.GetScale()
	if scale == nil && old.GetSpec().GetMode() == api.ModeReplicated {
		// A service that gets autoscale starts from the fixed count that it had.
		scale = &api.Scale{Count: max(old.Spec.Replicas, 1)}
	}
	return Replicas(&api.Service{Spec: s, Scale: scale})
}

// carryOverScale sets the Scale of svc, a copy of the row old that may have another spec. old is nil if the service is
// new.
func (w *writer) carryOverScale(old, svc *api.Service) {
	bounds := svc.Spec.GetAutoscale()
	svc.Scale = old.GetScale()
	if bounds == nil {
		// The spec has no autoscale, so Replicas ignores Scale. But while the stable spec has one, a rollback needs the
		// count and the pin. markStable calls this function again, which then drops them.
		if svc.StableSpec.GetAutoscale() == nil {
			svc.Scale = nil
		}
		return
	}
	count := replicasWithSpec(old, svc.Spec)
	svc.Scale = &api.Scale{Count: count, Pinned: svc.Scale.GetPinned(), Changes: svc.Scale.GetChanges()}
	// Record it in the history if the bounds have changed the count. Only a replicated service had one before.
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

// wakeForStep wakes the service of a step that begins now, if the step waits for its tasks. That must happen in this
// entry: a sleeping service has all the tasks that it should, so the control loop would find the step done. A step with
// a rollout is left to beginRollout.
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
