package dispatch

import (
	"maps"
	"slices"
)

// touchRivals adds the services whose routes take the same requests as those of a changed one, or did so. Their rows
// come from one view and travel in one message, so a node never has both routes, or neither.
func (f *feed) touchRivals() {
	for due := slices.Collect(maps.Keys(f.touched)); len(due) > 0; due = due[1:] {
		if due[0].kind != serviceRow {
			continue
		}
		l, svc := f.touched[due[0]], f.view.Service(due[0].id)
		before := l.rivals
		l.rivals = nil
		for _, r := range svc.GetSpec().GetRoutes() {
			for _, rival := range f.view.AllRivals(svc, r) {
				// The view may be ahead of the changes, so the rival may have no listing yet. It needs one to send
				// its route, and to remember which service gets the route back.
				if f.listings[rival.Service.Id] == nil {
					f.enterService(rival.Service)
				}
				l.rivals = append(l.rivals, rival.Service.Id)
			}
		}
		for _, id := range slices.Concat(before, l.rivals) {
			if r := (row{serviceRow, id}); f.touched[r] == nil && f.listings[id] != nil {
				f.touchService(id)
				due = append(due, r)
			}
		}
	}
}
