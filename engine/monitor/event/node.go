package event

import (
	"fmt"
	"maps"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// nodeEvent returns at most one event: if several fields have changed, the first case wins. before may be nil.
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
	// An engine's change of address already has an event from the case above.
	case after.Role != api.RoleEngine && before.Facts != nil && before.Facts.Address != after.Facts.GetAddress():
		e.Type, e.Message = "node.address", after.Facts.GetAddress()
	case before.PublicAddress.GetHost() != after.PublicAddress.GetHost():
		e.Type, e.Message = "node.address", "public address "+after.PublicAddress.Text()
	default:
		return nil
	}
	return []*api.Event{e}
}

// runtimeEvents returns an event for each runtime of a node that has become unusable, or usable again. A host that
// joins without Docker has none.
func runtimeEvents(before, after *api.Node) (all []*api.Event) {
	if before.GetFacts() == nil {
		return nil
	}
	for _, r := range after.GetFacts().GetRuntimes() {
		e := &api.Event{Scope: api.ScopeNode, Node: after.Name}
		switch oldError := spec.RuntimeError(before, r.Name); {
		case oldError == "" && r.Error != "":
			e.Type, e.Message = "node.runtime_down", r.Error
		case oldError != "" && r.Error == "":
			e.Type, e.Message = "node.runtime_up", r.Name+" can be used again"
		default:
			continue
		}
		// There are two runtimes, docker and process. If a broken disk fails both at once, one event is enough.
		if len(all) == 0 || all[0].Type != e.Type {
			all = append(all, e)
		}
	}
	return all
}
