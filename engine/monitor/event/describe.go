// Package event describes changes of the state as events for operators, and keeps the newest ones.
package event

import (
	"orch/engine/api"
	"orch/engine/state"
)

// Describe returns the events that a row's change means to an operator. In the functions for each kind of row,
// before is nil if the row is new. If one entry changes several fields of a row, the first case that applies wins.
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
		return operatorEvent(after)
	case *api.Release:
		before, _ := d.Before.(*api.Release)
		return append(releaseEvent(before, after), regressionEvents(before, after)...)
	case *api.Stack:
		before, _ := d.Before.(*api.Stack)
		return append(stackEvent(before, after), handOverEvents(before, after)...)
	case *api.Service:
		before, _ := d.Before.(*api.Service)
		return append(serviceEvent(before, after), scaleEvents(before, after)...)
	case *api.Rollout:
		before, _ := d.Before.(*api.Rollout)
		return append(rolloutEvent(before, after), heldUpReleaseEvent(before, after)...)
	case *api.Issuer:
		before, _ := d.Before.(*api.Issuer)
		return issuerEvent(before, after)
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
		return backupRunEvents(before, after)
	case nil:
		return deletionEvents(d)
	}
	return nil
}

// deletionEvents returns the events of a row that was deleted.
func deletionEvents(d state.Delta) []*api.Event {
	switch gone := d.Before.(type) {
	case *api.Volume:
		return volumeEvents(gone, nil)
	case *api.Service:
		e := &api.Event{Scope: api.ScopeService, Type: "service.removed", Stack: gone.Stack, Service: gone.Name}
		return append(alertEvents(e, gone.Alerts, nil), e) // its alerts end with it
	case *api.Stack:
		return []*api.Event{{Scope: api.ScopeStack, Type: "stack.removed", Stack: gone.Name}}
	case *api.Node:
		return []*api.Event{removalEvent(gone)}
	case *api.Operator:
		return []*api.Event{{Scope: api.ScopeCluster, Type: "operator.removed", Message: gone.Name}}
	}
	return nil
}
