package event

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// serviceEvent describes a new service, version or count. For any other change, it describes the service's alerts and
// the runs of a job. Alerts have commands of their own, so they never change together with a version or a count.
func serviceEvent(before, after *api.Service) []*api.Event {
	e := &api.Event{Scope: api.ScopeService, Stack: after.Stack, Service: after.Name}
	switch {
	case before == nil:
		e.Type = "service.created"
	case before.Version != after.Version:
		e.Type, e.Message = "service.version", before.Version+" -> "+after.Version
	// With autoscale, scaleEvents describes the change with its reason.
	case state.Replicas(before) != state.Replicas(after) && after.Spec.GetAutoscale() == nil:
		e.Type, e.Message = "service.scaled", fmt.Sprintf("%d -> %d", state.Replicas(before), state.Replicas(after))
	default:
		all := alertEvents(e, before.Alerts, after.Alerts)
		for _, run := range state.ChangedRuns(before, after) {
			e := proto.CloneOf(e)
			e.Type, e.Message = jobRunEvent(run)
			all = append(all, e)
		}
		return all
	}
	return []*api.Event{e}
}

// alertEvents returns an event like e for each alert that was raised or has ended.
func alertEvents(e *api.Event, before, after []*api.Alert) (all []*api.Event) {
	add := func(kind, message string) {
		e := proto.CloneOf(e)
		e.Type, e.Message = kind, message
		all = append(all, e)
	}
	has := func(all []*api.Alert, name string) bool {
		return slices.ContainsFunc(all, func(a *api.Alert) bool { return a.Name == name })
	}
	for _, a := range after {
		if !has(before, a.Name) {
			add("alert.raised", a.Name+": "+a.Reason)
		}
	}
	for _, a := range before {
		if !has(after, a.Name) {
			add("alert.ended", a.Name)
		}
	}
	return all
}

// jobRunEvent describes a job's run that has started, has ended or was missed.
func jobRunEvent(run *api.JobRun) (kind, message string) {
	message = fmt.Sprintf("run %d", run.Number)
	if run.Outcome == "" {
		if run.Trigger == api.TriggerOperator {
			message += ", by " + run.By
		}
		if late := api.Late(run); late > 0 {
			message += fmt.Sprintf(", %s late", span.Format(late))
		}
		return "job.started", message
	}
	if run.Outcome == api.OutcomeMissed {
		message += ", due at " + run.DueAt.AsTime().Format(time.RFC3339)
	}
	if reason := phrase.Reason(run); reason != "" {
		message += ": " + reason
	}
	if run.Skipped > 0 {
		message += fmt.Sprintf("; %d scheduled runs were skipped meanwhile", run.Skipped)
	}
	return "job." + run.Outcome, message
}
