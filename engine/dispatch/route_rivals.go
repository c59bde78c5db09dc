package dispatch

import (
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// markRivalsOutdated marks the rivals of all outdated services as outdated, too, and their rivals in turn. Services are
// rivals if their routes match the same requests, as while one takes a host name over from the other. Their rows then
// come from one view and travel in one message, so a node never has both routes, or neither.
func (t *table) markRivalsOutdated(v state.View) {
	queue := slices.Collect(maps.Keys(t.outdated))
	for len(queue) > 0 {
		key := queue[0]
		queue = queue[1:]
		if key.kind != serviceRow {
			continue
		}
		group := t.outdated[key]
		formerRivals := group.rivals // one of them may get its route back now
		group.rivals = t.addRivals(v, v.Service(key.id))
		for _, id := range slices.Concat(formerRivals, group.rivals) {
			rival := rowKey{serviceRow, id}
			if t.outdated[rival] == nil && t.groups[id] != nil {
				t.markServiceOutdated(id)
				queue = append(queue, rival)
			}
		}
	}
}

// markIfRival marks the row of a service as outdated if it has rivals. Which of them serves a route depends on more
// than other rows do, such as on whether their tasks are ready.
func (t *table) markIfRival(id string) {
	if group := t.groups[id]; group != nil && len(group.rivals) > 0 {
		t.markServiceOutdated(id)
	}
}

// addRivals makes sure that the rivals of a service, which may be nil, are in the table, and returns their ids.
func (t *table) addRivals(v state.View, svc *api.Service) (ids []string) {
	for _, rival := range rivalsOf(v, svc) {
		// The view may be ahead of the changes, so the rival may have no group yet. It needs one to send its route, and
		// to remember which service gets the route back.
		if t.groups[rival.Id] == nil {
			t.addService(rival)
		}
		ids = append(ids, rival.Id)
	}
	return ids
}

// rivalsOf returns the services on which it depends which routes a service serves. svc may be nil.
func rivalsOf(v state.View, svc *api.Service) (all []*api.Service) {
	if svc == nil {
		return nil
	}
	for _, route := range v.ClaimedRoutes(svc) {
		for _, rival := range v.AllRivals(svc, route) {
			all = append(all, rival.Service)
		}
	}
	// A route may be moving to a service that doesn't have it yet.
	for _, route := range state.DroppedRoutes(svc) {
		if successor := v.SuccessorOf(svc, route); successor != nil {
			all = append(all, successor)
		}
	}
	return all
}
