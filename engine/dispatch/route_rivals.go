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

// addRivals makes sure that the rivals of a service, which may be nil, are in the table, and returns their ids.
func (t *table) addRivals(v state.View, svc *api.Service) (ids []string) {
	for _, route := range svc.GetSpec().GetRoutes() {
		for _, rival := range v.AllRivals(svc, route) {
			// The view may be ahead of the changes, so the rival may have no group yet. It needs one to send
			// its route, and to remember which service gets the route back.
			if t.groups[rival.Service.Id] == nil {
				t.addService(rival.Service)
			}
			ids = append(ids, rival.Service.Id)
		}
	}
	return ids
}
