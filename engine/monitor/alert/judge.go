// Package alert has the leader run the probes of alerts, and raises an alert whose probe keeps failing.
package alert

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// wakeTime is how long bad samples don't count after a service was asleep, as its first task is still starting.
const wakeTime = time.Minute

// Watch is a declared alert between two samples. The zero value is due.
type Watch struct {
	Due      time.Time
	badSince time.Time // zero: the last sample was good
}

// Judge records a sample and sets when the next one is due. It returns the change that raises or ends the alert, or
// nil. result is nil if no sample could be taken.
// An alert is raised once all samples have been bad for a.After, and a single good sample ends it. svc is nil if it was
// removed while the sample was being taken.
func (w *Watch) Judge(svc *api.Service, a *api.AlertSpec, result *api.Sample, now time.Time) *api.SetAlert {
	w.Due = now.Add(a.Every.AsDuration())
	if state.IsAsleep(svc) || (isWaking(svc, now) && !result.GetOk()) {
		w.badSince = time.Time{} // a raised alert stays: only a good sample shows that its cause is gone
		return nil
	}
	if result == nil {
		return nil // this neither begins nor interrupts a series of bad samples
	}
	isRaised := slices.ContainsFunc(svc.GetAlerts(), func(raised *api.Alert) bool { return raised.Name == a.Name })
	alert := &api.Alert{Name: a.Name, Reason: result.Reason}
	if result.Ok {
		w.badSince = time.Time{}
		if !isRaised {
			return nil
		}
		return &api.SetAlert{ServiceId: svc.GetId(), Alert: alert, Ended: true}
	}
	if w.badSince.IsZero() {
		w.badSince = now
	}
	if isRaised || now.Sub(w.badSince) < a.After.AsDuration() {
		return nil
	}
	alert.Since = timestamppb.New(w.badSince)
	return &api.SetAlert{ServiceId: svc.GetId(), Alert: alert}
}

func isWaking(svc *api.Service, now time.Time) bool {
	c := state.LastScaleChange(svc)
	return c != nil && c.From == 0 && now.Sub(c.At.AsTime()) < wakeTime
}
