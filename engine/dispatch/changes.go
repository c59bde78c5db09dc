package dispatch

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/security/outbound"
	"orch/engine/state"
)

// markAffectedRows marks the rows of the table that a change of the state may affect. Marking too much only costs
// traffic, but a row that isn't marked stays outdated on all nodes.
func (t *table) markAffectedRows(v state.View, d state.Delta) {
	switch changed := rowOf(d).(type) {
	case *api.Task:
		if changesTaskRow(beforeAndAfter[*api.Task](d)) {
			t.markTaskOutdated(changed)
			t.markIfRival(changed.ServiceId)
		}
	case *api.Service:
		before, after := beforeAndAfter[*api.Service](d)
		t.markRowsOfService(v, changed.Id, before, after)
	case *api.Rollout:
		before, after := beforeAndAfter[*api.Rollout](d)
		// The service's row says which share of the requests is sent or mirrored to the new version.
		if !state.TrafficOf(after).Equal(state.TrafficOf(before)) {
			t.markServiceOutdated(changed.ServiceId)
		}
		if state.TrafficOf(after).Withheld != state.TrafficOf(before).Withheld {
			t.markTasksOutdated(v, changed.ServiceId)
		}
	case *api.Stack:
		before, after := beforeAndAfter[*api.Stack](d)
		// Stopping a stack closes its published ports, and taking over another stack's route changes who serves it.
		changesServing := before.GetStopped() != after.GetStopped() ||
			!maps.Equal(before.GetTakenOver(), after.GetTakenOver())
		if changesServing || before.GetSelfHealing() != after.GetSelfHealing() { // see portsWithDefaults
			for _, svc := range v.ServicesOf(changed.Name) {
				t.markServiceOutdated(svc.Id)
			}
		}
		t.markIfBlockChanged(v, changed.Name)
	case *api.Release:
		t.markIfBlockChanged(v, changed.Stack)
	case *api.Allowance:
		for _, st := range v.Stacks() {
			t.markIfBlockChanged(v, st.Name)
		}
	case *api.Network:
		if isCreatedOrDeleted(d) { // otherwise, only another address was assigned
			t.markOutdated(networksGroup, rowKey{networkRow, changed.Id})
		}
	case *api.Certificate:
		t.markOutdated(routingGroup, rowKey{certificateRow, changed.Name})
	case *api.RouteSettings, *api.TicketKeys:
		t.markOutdated(routingGroup, rowKey{kind: routingRow})
	}
}

// markIfBlockChanged marks the networks and the tasks of a stack if it has gained or lost link-local addresses.
func (t *table) markIfBlockChanged(v state.View, stack string) {
	isBlocked := outbound.BlocksLinkLocal(v, stack)
	if isBlocked == t.blockedStacks[stack] {
		return
	}
	if isBlocked {
		t.blockedStacks[stack] = true
	} else {
		delete(t.blockedStacks, stack)
	}
	for _, n := range v.Networks() {
		if n.Stack == stack {
			t.markOutdated(networksGroup, rowKey{networkRow, n.Id})
		}
	}
	for _, svc := range v.ServicesOf(stack) {
		t.markTasksOutdated(v, svc.Id)
	}
}

// markRowsOfService handles the change of a service. Either side may be nil.
func (t *table) markRowsOfService(v state.View, id string, before, after *api.Service) {
	if after == nil {
		t.deletedServices = append(t.deletedServices, id)
	} else if hasServiceRow(after) {
		t.addService(after) // only then can its row be marked
	}
	if changesServiceRow(before, after) { // if it has no row any more, this sends the removal
		t.markServiceOutdated(id)
	}
	t.markIfRival(id)
	if len(state.DroppedRoutes(before)) > 0 { // whether it serves them depends on its release and its stable spec
		t.markServiceOutdated(id)
	}
	// The field Unready in the rows of its tasks depends on this setting.
	if before.GetSpec().GetServeUnready() != after.GetSpec().GetServeUnready() {
		t.markTasksOutdated(v, id)
	}
}

// markTasksOutdated marks the rows of all tasks of a service.
func (t *table) markTasksOutdated(v state.View, service string) {
	for _, task := range v.TasksOf(service) {
		if state.Listed(task) {
			t.markOutdated(service, rowKey{taskRow, task.Id})
		}
	}
}

// changesTaskRow reports whether the change of a task may affect its row of the table. Either side may be nil.
func changesTaskRow(before, after *api.Task) bool {
	wasListed, isListed := state.Listed(before), state.Listed(after)
	// Apply usually gives a task a new epoch when its row of the table changes. But once its service has lost its
	// ports, a task leaves the table without one.
	if wasListed != isListed {
		return true
	}
	if !isListed {
		return false
	}
	// Nor does a task get a new epoch for being slow, which means that its health checks time out. A slow task's row
	// also has more fields (see endpointOf), so any change counts while it is slow.
	return before.Epoch != after.Epoch || state.IsSlow(before) || state.IsSlow(after)
}

// changesServiceRow reports whether anything has changed that builder.service builds a service's row from. Specs are
// compared as pointers, because a spec that changes is replaced.
// Addresses are only ever added, so their number shows a change.
func changesServiceRow(before, after *api.Service) bool {
	return before.GetSpec() != after.GetSpec() ||
		before.GetRemoved() != after.GetRemoved() ||
		len(before.GetAddresses()) != len(after.GetAddresses()) ||
		!slices.EqualFunc(state.ServedRoles(before), state.ServedRoles(after), isSameRole) ||
		!maps.Equal(before.GetNamedSince(), after.GetNamedSince()) ||
		state.IsAsleep(before) != state.IsAsleep(after) ||
		(state.Replicas(before) == 0) != (state.Replicas(after) == 0)
}

func isSameRole(a, b *api.ServiceRole) bool { return proto.Equal(a, b) }

// rowOf returns the row of a change: the new one, or the old one if it was deleted.
func rowOf(d state.Delta) any { return cmp.Or(d.After, d.Before) }

func isCreatedOrDeleted(d state.Delta) bool { return d.Before == nil || d.After == nil }

// beforeAndAfter returns a row before and after a change. before is nil for a new row, after for a deleted one.
func beforeAndAfter[T any](d state.Delta) (before, after T) {
	before, _ = d.Before.(T)
	after, _ = d.After.(T)
	return before, after
}
