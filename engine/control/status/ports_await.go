package status

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// portReportTimeout is how long nodes have to report that they can't listen on a new port. They report no success.
const portReportTimeout = time.Second

// AwaitPorts keeps a stack from counting as converged until nodes have had time to try the ports that its release
// adds. A release that adds a route replaces no task, and would otherwise be over before any node knows of it.
func AwaitPorts(v state.View, st *api.StackStatus, now time.Time) {
	if !st.GetConverged() || st.Stopped || st.Removed {
		return
	}
	// Unless the previous release has succeeded, all ports count as new.
	var before []port
	if r := v.Release(st.Stack, st.Release-1); r.GetOutcome() == api.OutcomeSucceeded {
		for _, s := range r.Spec.Services {
			before = append(before, publishedPorts(v, s.Ports, s.Routes)...)
		}
	}
	isNew := func(p port) bool { return !slices.Contains(before, p) }
	for _, s := range st.Services {
		svc := v.Service(spec.ServiceID(st.Stack, s.Name))
		until := svc.UpdatedAt.AsTime().Add(portReportTimeout)
		if now.Before(until) && slices.ContainsFunc(publishedPorts(v, svc.Spec.Ports, svc.Spec.Routes), isNew) {
			st.Converged = false
			s.MonitoredUntil = timestamppb.New(until) // it has converged, but has to stay so until then
		}
	}
}
