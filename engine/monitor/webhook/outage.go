package webhook

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/monitor/event"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
)

// maxServices is how many services an alarm about a node names.
const maxServices = 10

// withAffectedServices returns an alarm about a node's outage with the names of the services that depend on that node.
// A webhook for all stacks gets no other message about them. Other events are returned as they are.
func withAffectedServices(v state.View, h *api.Webhook, e *api.Event) *api.Event {
	if !isOutageAlarm(e) {
		return e
	}
	n := v.NodeNamed(e.Node)
	if n == nil {
		return e // it has been removed since
	}
	var services []string
	for _, id := range servicesLeftOn(v, n) {
		svc := v.Service(id)
		isVisible := h.Stack == "" || h.Stack == svc.GetStack() // a team only hears of its own stack
		if isVisible && isAffected(v, svc, n) {
			services = append(services, id)
		}
	}
	if len(services) == 0 {
		return e
	}
	e = proto.CloneOf(e)
	if e.Message != "" {
		e.Message += ". "
	}
	e.Message += fmt.Sprintf("Services with no ready task outside node %s: %s",
		n.Name, prose.First(maxServices, services))
	return e
}

// withQuorumRisk adds to the alarm about an engine that the cluster can't lose another, if that is so. A default
// chat gets no other message about it.
func withQuorumRisk(v state.View, h *api.Webhook, e *api.Event) *api.Event {
	if e.Type != "node.down" || !isDefaultChat(h) || v.NodeNamed(e.Node).GetRole() != api.RoleEngine {
		return e
	}
	e = proto.CloneOf(e)
	for _, risk := range event.QuorumAtRisk(v, e.Time.AsTime()) {
		if e.Message != "" {
			e.Message += ". "
		}
		e.Message += risk.Message
	}
	return e
}

func isOutageAlarm(e *api.Event) bool {
	if e.Type == api.ProblemRaised {
		return e.Code == "node_down" || e.Code == "node_stopped" || e.Code == "runtime_unusable" // see problem.Code
	}
	return e.Type == "node.down" || e.Type == "node.runtime_down"
}

// servicesLeftOn returns the sorted ids of the services that have a task which hasn't moved off a node.
func servicesLeftOn(v state.View, n *api.Node) []string {
	ids := map[string]bool{}
	for _, t := range v.TasksOn(n.Id) {
		if v.IsLeftBehind(t) {
			ids[t.ServiceId] = true
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

// isAffected reports whether a node can't run a service, which may be nil, and no other node serves it.
func isAffected(v state.View, svc *api.Service, n *api.Node) bool {
	if svc.GetSpec() == nil || svc.Spec.Mode == api.ModeJob {
		return false // a job has no clients, and its runs have their own events
	}
	canRunIt := func(n *api.Node) bool {
		isInService := n.GetStatus() == api.NodeUp && !n.DrainStops
		return isInService && spec.RuntimeError(n, svc.Spec.Task.GetRuntime()) == ""
	}
	if canRunIt(n) {
		return false // the outage is already over, or only concerns the other runtime
	}
	isReadyElsewhere := func(t *api.Task) bool { return state.Ready(t) && canRunIt(v.Node(t.NodeId)) }
	return !slices.ContainsFunc(v.TasksOf(svc.Id), isReadyElsewhere)
}
