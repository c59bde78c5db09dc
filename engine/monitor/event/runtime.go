package event

import (
	"orch/engine/api"
	"orch/engine/spec"
)

// runtimeEvents returns an event for each runtime of a node that has become unusable, or usable again. A host that
// joins without Docker has none.
func runtimeEvents(before, after *api.Node) (all []*api.Event) {
	if before.GetFacts() == nil {
		return nil
	}
	for _, r := range after.GetFacts().GetRuntimes() {
		e := &api.Event{Scope: api.ScopeNode, Node: after.Name}
		switch was := spec.RuntimeError(before, r.Name); {
		case was == "" && r.Error != "":
			e.Type, e.Message = "node.runtime_down", r.Error
		case was != "" && r.Error == "":
			e.Type, e.Message = "node.runtime_up", r.Name+" can be used again"
		default:
			continue
		}
		if len(all) == 0 || all[0].Type != e.Type { // one disk may fail both runtimes
			all = append(all, e)
		}
	}
	return all
}
