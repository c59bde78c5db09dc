package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// The count of a service with autoscale is in Service.Scale, and not in its spec, so changing it needs no release.

// maxScaleChanges is how many changes of its count a service keeps.
const maxScaleChanges = 50

// Replicas returns how many tasks a replicated service is to have. svc may be nil.
func Replicas(svc *api.Service) int32 {
	bounds, scale := svc.GetSpec().GetAutoscale(), svc.GetScale()
	if bounds == nil || scale == nil {
		return svc.GetSpec().GetReplicas()
	}
	if scale.Pinned { // an operator may go below the minimum
		return min(scale.Count, bounds.Max)
	}
	return min(max(scale.Count, bounds.Min), bounds.Max)
}

// IsPinned reports whether an operator has set the count of a service with autoscale.
func IsPinned(svc *api.Service) bool {
	return svc.GetSpec().GetAutoscale() != nil && svc.Scale.GetPinned()
}

// IsAsleep reports whether autoscale has taken a service down to no tasks. Unlike an idle one, it keeps its routes.
func IsAsleep(svc *api.Service) bool {
	return svc.GetSpec().GetAutoscale() != nil && !IsPinned(svc) && Replicas(svc) == 0
}

// AutoscaledServices returns the services with autoscale.
func (v View) AutoscaledServices() []*api.Service {
	return find[*api.Service](v, servicesByFeature, withAutoscale)
}

// IsReleasing reports whether the stack of a service has a release in progress, or the service has a rollout that is
// under way, waits for an operator or has failed.
func (v View) IsReleasing(svc *api.Service) bool {
	r := v.Release(svc.Stack, v.Stack(svc.Stack).GetRelease())
	isOpen := r != nil && r.Outcome == ""
	return isOpen || !v.Settled(svc)
}

// LastScaleChange returns the newest change of a service's count, or nil. svc may be nil.
func LastScaleChange(svc *api.Service) *api.ScaleChange {
	if all := svc.GetScale().GetChanges(); len(all) > 0 {
		return all[len(all)-1]
	}
	return nil
}

func (w *writer) setScale(m *api.SetScale) error {
	if m.GetChange() == nil {
		return refuse(Invalid, "the change of the count is missing")
	}
	change := proto.CloneOf(m.Change)
	if change.Kind == api.ScalePin || change.Kind == api.ScaleAuto {
		return w.scaleForOperator(m.ServiceId, change)
	}
	return w.scaleForLeader(m.ServiceId, change)
}

// scaleForOperator pins the count of a service, or returns it to its policy.
func (w *writer) scaleForOperator(id string, change *api.ScaleChange) error {
	svc := w.Service(id)
	bounds := svc.GetSpec().GetAutoscale()
	if bounds == nil || svc.Removed {
		return refuse(Invalid, "service %q has no autoscale", id)
	}
	if change.Kind == api.ScaleAuto {
		if IsPinned(svc) {
			change.To = max(Replicas(svc), bounds.Min, 1) // if it was pinned at 0, it starts instead of being asleep
			w.putScale(svc, change)
		}
		return nil
	}
	if change.To < 0 || change.To > bounds.Max {
		return refuse(Invalid, "cannot scale service %q to %d replicas: its autoscale allows 0 to %d; "+
			"for more, raise max first", id, change.To, bounds.Max)
	}
	if !IsPinned(svc) || change.To != Replicas(svc) {
		w.putScale(svc, change)
	}
	return nil
}

// scaleForLeader applies a decision of the leader. It ignores an outdated one, because the leader decides again anyway.
func (w *writer) scaleForLeader(id string, change *api.ScaleChange) error {
	svc := w.Service(id)
	if svc.GetSpec().GetAutoscale() == nil || svc.Removed || w.Stack(svc.Stack).GetStopped() {
		return nil
	}
	switch change.Kind {
	case api.ScaleWake:
		if IsAsleep(svc) {
			change.To = 1
			w.putScale(svc, change)
		}
	case api.ScalePolicy, api.ScaleSleep:
		if w.isDecisionCurrent(svc, change) {
			w.putScale(svc, change)
		}
	default:
		return refuse(Invalid, "unknown kind of change %q", change.Kind)
	}
	return nil
}

func (w *writer) putScale(old *api.Service, change *api.ScaleChange) {
	change.From = Replicas(old)
	svc := shallowService(old)
	w.changeScale(svc, change)
	w.put(serviceTable, svc)
}

// isDecisionCurrent reports whether a count that the leader has chosen still fits a service with autoscale.
func (v View) isDecisionCurrent(svc *api.Service, c *api.ScaleChange) bool {
	count := Replicas(svc)
	if IsPinned(svc) || c.From != count || c.To == count {
		return false
	}
	if bounds := svc.Spec.Autoscale; c.To < bounds.Min || c.To > bounds.Max {
		return false
	}
	// A sleep that was decided just before a release would let its rollout succeed without a task.
	if c.To < count && v.IsReleasing(svc) {
		return false
	}
	if c.To == 0 {
		return v.WhyAwake(svc) == nil // a dependent service or a backup may need it by now
	}
	return true
}

// changeScale records a change in a copy of a service's row.
func (w *writer) changeScale(svc *api.Service, c *api.ScaleChange) {
	c.At = w.now
	w.noteSleepNode(svc, c)
	pinned := c.Kind == api.ScalePin
	if c.Kind == api.ScaleBounds { // from carryOverScale: new bounds may change a pinned count, but it stays pinned
		pinned = svc.Scale.GetPinned()
	}
	earlier := svc.Scale.GetChanges()
	excess := max(len(earlier)+1-maxScaleChanges, 0)
	earlier = slices.Clip(earlier[excess:]) // so that append copies the list, which the stored row shares
	svc.Scale = &api.Scale{Count: c.To, Pinned: pinned, Changes: append(earlier, c)}
}
