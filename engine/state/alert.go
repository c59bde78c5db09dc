package state

import (
	"slices"

	"orch/engine/api"
)

// setAlert raises an alert of a service, or ends it. Repeating the command changes nothing, because a new leader may
// propose it again.
func (w *writer) setAlert(m *api.SetAlert) error {
	if m.GetAlert() == nil {
		return refuse(Invalid, "there is no alert")
	}
	old := w.Service(m.GetServiceId())
	if old == nil {
		return nil // it was removed meanwhile
	}
	hasName := func(a *api.Alert) bool { return a.Name == m.Alert.GetName() }
	isRaised := slices.ContainsFunc(old.Alerts, hasName)
	shouldBeRaised := !m.Ended
	if isRaised == shouldBeRaised {
		return nil
	}
	svc := shallowService(old)
	svc.Alerts = slices.Clone(old.Alerts)
	if m.Ended {
		svc.Alerts = slices.DeleteFunc(svc.Alerts, hasName)
	} else {
		svc.Alerts = append(svc.Alerts, m.Alert)
	}
	w.put(serviceTable, svc)
	return nil
}
