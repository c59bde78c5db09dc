// Package event describes changes of the state as events for operators, and keeps the newest ones.
package event

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// Describe returns the events that a row's change means to an operator.
func Describe(d state.Delta) []*api.Event {
	switch after := d.After.(type) {
	case *api.Task:
		before, _ := d.Before.(*api.Task)
		return taskEvent(before, after)
	case *api.Node:
		before, _ := d.Before.(*api.Node)
		events := append(nodeEvent(before, after), runtimeEvents(before, after)...)
		return markRoutineOutages(events, after)
	case *api.Cluster:
		before, _ := d.Before.(*api.Cluster)
		return clusterEvent(before, after)
	case *api.Operator:
		text := after.Name + " (" + after.Role + "), by " + after.CreatedBy
		return []*api.Event{{Scope: api.ScopeCluster, Type: "operator.added", Message: text}}
	case *api.Release:
		before, _ := d.Before.(*api.Release)
		return releaseEvent(before, after)
	case *api.Stack:
		before, _ := d.Before.(*api.Stack)
		return append(stackEvent(before, after), handOverEvents(before, after)...)
	case *api.Service:
		before, _ := d.Before.(*api.Service)
		return append(serviceEvent(before, after), scaleEvents(before, after)...)
	case *api.Rollout:
		before, _ := d.Before.(*api.Rollout)
		return rolloutEvent(before, after)
	case *api.Issuer:
		before, _ := d.Before.(*api.Issuer)
		if f := after.Failure; f != nil && !f.At.AsTime().Equal(before.GetFailure().GetAt().AsTime()) {
			return []*api.Event{{
				Scope: api.ScopeCluster, Type: "certificate.failed", Message: certs.CA(after.Id) + ": " + f.Reason,
			}}
		}
	case *api.Certificate:
		before, _ := d.Before.(*api.Certificate)
		return certificateEvent(before, after)
	case *api.RouteSettings:
		before, _ := d.Before.(*api.RouteSettings)
		return maintenanceEvents(before, after)
	case *api.Volume:
		before, _ := d.Before.(*api.Volume)
		return volumeEvents(before, after)
	case *api.Problem:
		return []*api.Event{OfProblem(after)}
	case *api.BackupRun:
		before, _ := d.Before.(*api.BackupRun)
		return runEvents(before, after)
	case nil:
		switch gone := d.Before.(type) {
		case *api.Volume:
			return volumeEvents(gone, nil)
		case *api.Service:
			e := &api.Event{Scope: api.ScopeService, Type: "service.removed", Stack: gone.Stack, Service: gone.Name}
			return append(alertEvents(e, gone.Alerts, nil), e)
		case *api.Stack:
			return []*api.Event{{Scope: api.ScopeStack, Type: "stack.removed", Stack: gone.Name}}
		case *api.Node:
			return []*api.Event{removalEvent(gone)}
		case *api.Operator:
			return []*api.Event{{Scope: api.ScopeCluster, Type: "operator.removed", Message: gone.Name}}
		}
	}
	return nil
}

func taskEvent(before, after *api.Task) []*api.Event {
	stack, service := spec.SplitServiceID(after.ServiceId)
	e := &api.Event{
		Scope: api.ScopeTask, Stack: stack, Service: service, Task: after.Id, Node: after.NodeId,
	}
	was, is := before.GetStatus(), after.Status
	switch {
	case before == nil || was.GetState() != is.GetState():
		e.Type = "task." + api.StateName(is.GetState())
		e.Message = cmp.Or(phrase.Worded(is).GetMessage(), phrase.Reason(after.Wait))
	case was.GetReady() != is.GetReady():
		e.Type, e.Message = "task.unready", phrase.Worded(is).GetMessage()
		if is.GetReady() {
			e.Type = "task.ready"
		}
	case before.Cut == 0 && after.Cut > 0:
		e.Type, e.Message = "task.cut", cutText(after.Cut, state.IsLingering(before))
	case after.Wait != nil && !phrase.Same(phrase.ReasonOf(before.Wait), phrase.ReasonOf(after.Wait)):
		e.Type, e.Message = "task.waits", phrase.Reason(after.Wait)
	default:
		return nil
	}
	return []*api.Event{e}
}

// cutText describes what was in flight to a task when its time to drain ended.
func cutText(n uint32, hasLingered bool) string {
	what := fmt.Sprintf("%d connections or requests were", n)
	if n == 1 {
		what = "1 connection or request was"
	}
	if hasLingered {
		return what + " still in flight when the scaled-away task had to make way for another task or change, " +
			"or had used up its hour; whatever it doesn't finish before it exits is cut"
	}
	return what + " still in flight when the drain timeout expired; whatever the task doesn't finish before it " +
		`exits is cut. To wait longer, raise the service's drain, as in drain = "5m"`
}

// handOverEvents returns an event for each route that a stack has taken over, or has given up.
func handOverEvents(before, after *api.Stack) (all []*api.Event) {
	add := func(kind, format string, of, notOf *api.Stack) {
		for _, key := range slices.Sorted(maps.Keys(of.GetTakenOver())) {
			if from, route, _ := strings.Cut(key, " "); notOf.GetTakenOver()[key] == 0 {
				all = append(all, &api.Event{
					Scope: api.ScopeStack, Stack: after.Name, Type: kind,
					Message: fmt.Sprintf(format, strings.TrimSuffix(route, "/"), from),
				})
			}
		}
	}
	add("route.taken_over", "%s, from stack %s", after, before)
	add("route.released", "%s is no longer taken over from stack %s", before, after)
	return all
}

func clusterEvent(before, after *api.Cluster) []*api.Event {
	e := &api.Event{Scope: api.ScopeCluster}
	was, is := before.GetTrust(), after.GetTrust()
	switch {
	case before == nil:
		e.Type, e.Message = "cluster.created", after.Name
	case is.GetNext() != nil && was.GetNext() == nil:
		e.Type, e.Message = "cluster.ca", "a new CA is being spread"
	case is.GetPrevious() != nil && was.GetPrevious() == nil:
		e.Type, e.Message = "cluster.ca", "the new CA signs"
	case is.GetPrevious() == nil && was.GetPrevious() != nil:
		e.Type, e.Message = "cluster.ca", "the old CA is dropped"
	case !bytes.Equal(before.UnlockKey, after.UnlockKey):
		e.Type, e.Message = "cluster.autolock", "on, with a new key"
		if len(after.UnlockKey) == 0 {
			e.Message = "off"
		}
	default:
		return nil
	}
	return []*api.Event{e}
}

func certificateEvent(before, after *api.Certificate) []*api.Event {
	e := &api.Event{Scope: api.ScopeCluster}
	switch n := len(after.Failures); {
	case len(after.Chain) > 0 && !after.ExpiresAt.AsTime().Equal(before.GetExpiresAt().AsTime()):
		e.Type = "certificate.issued"
		e.Message = fmt.Sprintf("%s, by %s, until %s", after.Name, certs.CA(after.Issuer),
			after.ExpiresAt.AsTime().Format(time.DateOnly))
	case n > 0 && after.Failures[n-1].At.AsTime().After(lastFailure(before)):
		f := after.Failures[n-1]
		e.Type, e.Message = "certificate.failed", fmt.Sprintf("%s: %s: %s", after.Name, certs.CA(f.Issuer), f.Reason)
	default:
		return nil
	}
	return []*api.Event{e}
}

// lastFailure returns the time of the last failed attempt to get a certificate. The newest is the last in the list.
func lastFailure(c *api.Certificate) (at time.Time) {
	if n := len(c.GetFailures()); n > 0 {
		at = c.Failures[n-1].At.AsTime()
	}
	return at
}

func nodeEvent(before, after *api.Node) []*api.Event {
	e := &api.Event{Scope: api.ScopeNode, Node: after.Name, Message: phrase.Worded(after).StatusReason}
	switch {
	case before == nil:
		e.Type = "node.joined"
	case before.Status != after.Status:
		e.Type = "node." + after.Status
	case before.Availability != after.Availability:
		e.Type, e.Message = "node.availability", after.Availability
	case before.Role != after.Role:
		e.Type, e.Message = "node.role", api.RoleName(after.Role)
	case !maps.Equal(before.Labels, after.Labels):
		e.Type, e.Message = "node.labels", fmt.Sprint(after.Labels)
	case before.EngineAddress != after.EngineAddress:
		e.Type, e.Message = "node.address", after.EngineAddress
	case after.Role != api.RoleEngine && before.Facts != nil && before.Facts.Address != after.Facts.GetAddress():
		e.Type, e.Message = "node.address", after.Facts.GetAddress()
	case before.PublicAddress.GetHost() != after.PublicAddress.GetHost():
		e.Type, e.Message = "node.address", "public address "+after.PublicAddress.Text()
	default:
		return nil
	}
	return []*api.Event{e}
}

func stackEvent(before, after *api.Stack) []*api.Event {
	e := &api.Event{Scope: api.ScopeStack, Stack: after.Name}
	switch {
	case before == nil:
		e.Type = "stack.created"
	case !before.Expired && after.Expired:
		e.Type = "stack.expired"
		e.Message = fmt.Sprintf("its ttl has passed since release %d; it is removed, and its volumes go to the trash",
			after.Release)
	case !before.Stopped && after.Stopped:
		e.Type = "stack.stopping"
	case before.Stopped && !after.Stopped:
		e.Type = "stack.started"
	case !before.Removed && after.Removed:
		e.Type = "stack.removing"
	default:
		return nil
	}
	return []*api.Event{e}
}

func serviceEvent(before, after *api.Service) []*api.Event {
	e := &api.Event{Scope: api.ScopeService, Stack: after.Stack, Service: after.Name}
	switch {
	case before == nil:
		e.Type = "service.created"
	case before.Version != after.Version:
		e.Type, e.Message = "service.version", before.Version+" -> "+after.Version
	case state.Replicas(before) != state.Replicas(after) && after.Spec.GetAutoscale() == nil: // see scaleEvents
		e.Type, e.Message = "service.scaled", fmt.Sprintf("%d -> %d", state.Replicas(before), state.Replicas(after))
	default:
		all := alertEvents(e, before.Alerts, after.Alerts)
		for _, run := range state.ChangedRuns(before, after) {
			e := proto.CloneOf(e)
			e.Type, e.Message = runEvent(run)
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

// runEvent describes a job's run that has started, has ended or was missed.
func runEvent(run *api.JobRun) (kind, message string) {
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

func releaseEvent(before, after *api.Release) []*api.Event {
	e := &api.Event{
		Scope: api.ScopeStack, Stack: after.Stack, Release: after.Number, Source: state.OwnSource(after),
		Message: fmt.Sprintf("release %d", after.Number),
	}
	if before == nil {
		e.Type, e.Message = "release.created", fmt.Sprintf("release %d (%s)", after.Number, phrase.Cause(after))
		if after.Phase == api.PhaseQueued {
			e.Type = "release.queued"
		}
		return []*api.Event{e}
	}
	switch {
	case before.Outcome != after.Outcome && after.Outcome != "":
		e.Type = "release." + after.Outcome
	case before.Outcome != "" && after.Outcome == "":
		e.Type = "release.resumed"
	case before.Phase != after.Phase && after.Phase == api.PhaseRollback:
		e.Type = "release.rollback"
	case before.Phase != after.Phase:
		e.Type = "release.started"
	default:
		return nil
	}
	if reason := phrase.Reason(after); reason != "" {
		e.Message += ": " + reason
	}
	return []*api.Event{e}
}

func rolloutEvent(before, after *api.Rollout) []*api.Event {
	stack, service := spec.SplitServiceID(after.ServiceId)
	e := &api.Event{Scope: api.ScopeRollout, Stack: stack, Service: service, Message: phrase.Reason(after)}
	switch {
	case before == nil:
		e.Type, e.Message = "rollout.started", after.FromVersion+" -> "+after.ToVersion
	case before.Outcome != after.Outcome && after.Outcome != "":
		e.Type = "rollout." + after.Outcome
	case before.Phase != after.Phase && after.Phase == api.PhaseRollback:
		e.Type = "rollout.rollback"
	case before.Outcome != "" && after.Outcome == "":
		e.Type = "rollout.resumed"
	case len(before.Journal) < len(after.Journal):
		op := after.Journal[len(after.Journal)-1]
		if op.Kind == api.OpEvent {
			e.Type, e.Message = "rollout.event", op.Text
			break
		}
		e.Type, e.Message = "rollout."+op.Kind, rollout.Details(op)
	case len(after.Journal) > 0 && len(before.Journal) == len(after.Journal):
		op := after.Journal[len(after.Journal)-1]
		if op.By == "" || before.Journal[len(before.Journal)-1].By != "" {
			return nil
		}
		e.Type, e.Message = "rollout.signal", op.Text+" by "+op.By
	default:
		return nil
	}
	return []*api.Event{e}
}
