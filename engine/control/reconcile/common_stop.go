package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// An undelete switches all volumes of an operation in one entry, and their tasks only stop afterward. If db restarted
// on its old data while web was still finishing requests, web would record uploads in that database whose files are in
// the trash. So none of these tasks starts until all of them have stopped.

// commonStopWait returns the wait of a task while another one still runs on data that was replaced together with its
// own; or nil.
func (s *service) commonStopWait(t *api.Task) *api.Wait {
	if len(s.view.DataOf(s.svc.Id, t.Version)) == 0 {
		return nil
	}
	for _, slot := range slotsReplacedWith(s.replaced.get(s.findReplacedCopies), t.SlotId) {
		for _, other := range s.view.TasksIn(slot) {
			if s.isStoppingOnReplacedData(other) {
				s.AwaitsWriter = true // it may belong to another service, so plan again when any task has ended
				return s.newWait(phrase.AwaitsCommonStop(other.Id))
			}
		}
	}
	return nil
}

// findReplacedCopies returns the stack's copies that an operation has put into the trash. Usually there are none.
func (s *service) findReplacedCopies() (rows []*api.Volume) {
	for _, row := range s.view.TrashedVolumes() {
		if row.Stack() == s.svc.Stack && row.Trash.GetOperation() != "" {
			rows = append(rows, row)
		}
	}
	return rows
}

// slotsReplacedWith returns the other slots whose data has gone to the trash together with a slot's data.
func slotsReplacedWith(rows []*api.Volume, slot string) (others []string) {
	isOwn := map[string]bool{} // by the ids of operations
	for _, row := range rows {
		if slices.Contains(row.Slots, slot) {
			isOwn[row.Trash.Operation] = true
		}
	}
	for _, row := range rows {
		if isOwn[row.Trash.GetOperation()] {
			others = append(others, row.Slots...)
		}
	}
	return slices.DeleteFunc(others, func(id string) bool { return id == slot })
}

func (s *service) isStoppingOnReplacedData(t *api.Task) bool {
	return s.view.IsStoppable(t) && s.view.MismatchedVolume(t) != ""
}
