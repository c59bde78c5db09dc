package event

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
)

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

// handOverEvents returns an event for each route that a stack has taken over, or has given up.
func handOverEvents(before, after *api.Stack) (all []*api.Event) {
	add := func(eventType, message string) {
		all = append(all, &api.Event{Scope: api.ScopeStack, Stack: after.Name, Type: eventType, Message: message})
	}
	for _, t := range takeoversOnlyIn(after, before) {
		add("route.taken_over", t.route+", from stack "+t.fromStack)
	}
	for _, t := range takeoversOnlyIn(before, after) {
		add("route.released", t.route+" is no longer taken over from stack "+t.fromStack)
	}
	return all
}

type takeover struct{ fromStack, route string }

// takeoversOnlyIn returns the routes that one version of a stack has taken over, and the other hasn't.
func takeoversOnlyIn(stack, other *api.Stack) (all []takeover) {
	for _, key := range slices.Sorted(maps.Keys(stack.GetTakenOver())) {
		if other.GetTakenOver()[key] == 0 { // the value is the index of a log entry, so 0 means that it is absent
			from, route, _ := strings.Cut(key, " ") // the key is "STACK HOST/PATH"
			all = append(all, takeover{from, strings.TrimSuffix(route, "/")})
		}
	}
	return all
}
