package dispatch

import (
	"maps"
	"slices"

	"orch/engine/api"
)

// touchRivals marks the rivals of all changed services as changed, too, and their rivals in turn. Services are rivals
// if their routes match the same requests, as while one takes a host name over from the other. Their rows then come
// from one view and travel in one message, so a node never has both routes, or neither.
func (f *feed) touchRivals() {
	queue := slices.Collect(maps.Keys(f.touched))
	for len(queue) > 0 {
		changed := queue[0]
		queue = queue[1:]
		if changed.kind != serviceRow {
			continue
		}
		l := f.touched[changed]
		formerRivals := l.rivals // one of them may get its route back now
		l.rivals = f.enterRivals(f.view.Service(changed.id))
		for _, id := range slices.Concat(formerRivals, l.rivals) {
			rival := row{serviceRow, id}
			if f.touched[rival] == nil && f.listings[id] != nil {
				f.touchService(id)
				queue = append(queue, rival)
			}
		}
	}
}

// enterRivals makes sure that the rivals of a service, which may be nil, have listings, and returns their ids.
func (f *feed) enterRivals(svc *api.Service) (ids []string) {
	for _, route := range svc.GetSpec().GetRoutes() {
		for _, rival := range f.view.AllRivals(svc, route) {
			// The view may be ahead of the changes, so the rival may have no listing yet. It needs one to send
			// its route, and to remember which service gets the route back.
			if f.listings[rival.Service.Id] == nil {
				f.enterService(rival.Service)
			}
			ids = append(ids, rival.Service.Id)
		}
	}
	return ids
}
