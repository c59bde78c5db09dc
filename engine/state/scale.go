package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// maxScaleChanges is how many changes of its count a service keeps.
const maxScaleChanges = 50

// Replicas returns how many tasks a replicated service is to have. svc may be nil.
func Replicas(svc *api.Service) int32 {
	a, s := svc.GetSpec().GetAutoscale(), svc.GetScale()
	switch {
	case a == nil || s == nil:
		return svc.GetSpec().GetReplicas()
	case s.Pinned:
		return min(s.Count, a.Max)
	}
	return min(max(s.Count, a.Min), a.Max)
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

// IsReleasing reports whether the stack of a service has a release in progress, or the service isn't Settled.
func (v View) IsReleasing(svc *api.Service) bool {
	r := v.Release(svc.Stack, v.Stack(svc.Stack).GetRelease())
	return r != nil && r.Outcome == "" || !v.Settled(svc)
}

// LastScaleChange returns the newest change of a service's count, or nil. svc may be nil.
func LastScaleChange(svc *api.Service) *api.ScaleChange {
	if all := svc.GetScale().GetChanges(); len(all) > 0 {
		return all[len(all)-1]
	}
	return nil
}

// setScale changes the count of a service. It ignores a decision of the engine that the state has overtaken.
func (w *writer) setScale(m *api.SetScale) error {
	old, c := w.Service(m.GetServiceId()), m.GetChange()
	a := old.GetSpec().GetAutoscale()
	isOperators := c.GetKind() == api.ScalePin || c.GetKind() == api.ScaleAuto
	switch {
	case c == nil:
		return refuse(Invalid, "the change of the count is missing")
	case (a == nil || old.Removed) && isOperators:
		return refuse(Invalid, "service %q has no autoscale", m.ServiceId)
	case a == nil || old.Removed:
		return nil
	case w.Stack(old.Stack).GetStopped() && !isOperators: // it starts again with the count that it had
		return nil
	}
	count := Replicas(old)
	c = proto.CloneOf(c)
	switch c.Kind {
	case api.ScalePin:
		if c.To < 0 || c.To > a.Max {
			return refuse(Invalid, "cannot scale service %q to %d replicas: its autoscale allows 0 to %d; "+
				"for more, raise max first", old.Id, c.To, a.Max)
		}
		if IsPinned(old) && c.To == count {
			return nil
		}
	case api.ScaleAuto:
		if !IsPinned(old) {
			return nil
		}
		c.To = max(count, a.Min, 1)
	case api.ScaleWake:
		if !IsAsleep(old) {
			return nil
		}
		c.To = 1
	case api.ScalePolicy, api.ScaleSleep:
		if IsPinned(old) || c.From != count || c.To == count || c.To < a.Min || c.To > a.Max ||
			c.To < count && w.IsReleasing(old) || c.To == 0 && w.Need(old) != nil {
			return nil
		}
	default:
		return refuse(Invalid, "unknown kind of change %q", c.Kind)
	}
	svc := shallowService(old)
	c.From = count
	w.changeScale(svc, c)
	w.put(serviceTable, svc)
	return nil
}

// changeScale records a change in a copy of a service's row.
func (w *writer) changeScale(svc *api.Service, c *api.ScaleChange) {
	c.At = w.now
	w.noteSleepNode(svc, c)
	pinned := c.Kind == api.ScalePin || c.Kind == api.ScaleBounds && svc.Scale.GetPinned()
	changes := svc.Scale.GetChanges()
	changes = slices.Clip(changes[max(len(changes)+1-maxScaleChanges, 0):])
	svc.Scale = &api.Scale{Count: c.To, Pinned: pinned, Changes: append(changes, c)}
}
