package reconcile

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// An application may crash on restored data until its restart policy gives up. An undelete has to reverse that too.

// hasFailedOnDiscardedData reports whether a task has failed while it relied on restored data that has since been
// replaced, or has followed such failures and now has to stop. Its slot then gets a fresh start.
func (s *service) hasFailedOnDiscardedData(t *api.Task) bool {
	hasFailed := t.Status.GetState() == api.TaskState_TASK_STATE_FAILED
	followsFailures := t.Failures > 0 && !endedByItself(t)
	if s.isJob() || (!hasFailed && !followsFailures) {
		return false
	}
	failedAt := t.Status.GetStateSince().AsTime()
	return slices.ContainsFunc(s.replaced.get(s.findReplacedCopies), func(row *api.Volume) bool {
		discardedAt := row.Trash.At.AsTime()
		switch {
		case failedAt.Before(row.ChosenAt.AsTime()):
			return false // it failed before that data was restored
		case failedAt.Sub(discardedAt) >= stableAfter:
			return false // it has outlived that data for so long that its failure has another cause
		case !t.CreatedAt.AsTime().Before(discardedAt):
			return false // this task was the fresh start, and each slot only gets one
		}
		return s.hasDiscardedRestore(row) && s.reliesOn(row)
	})
}

// hasDiscardedRestore reports whether a copy in the trash has restored data, and its volume has other data now. After a
// move, the volume has the same origin as that copy.
func (s *service) hasDiscardedRestore(trashed *api.Volume) bool {
	return trashed.Origin != nil && !slices.ContainsFunc(s.view.Copies(trashed.Id), func(row *api.Volume) bool {
		return !row.InTrash() && row.Origin != nil && row.Origin.Generation == trashed.Origin.Generation
	})
}

// reliesOn reports whether the service has mounted a copy in the trash, depends on one that has, or was paused for it.
func (s *service) reliesOn(trashed *api.Volume) bool {
	isOwnOrNeeded := func(slot string) bool {
		id, _, _ := strings.Cut(slot, ".")
		return id == s.svc.Id || slices.Contains(state.Needs(s.svc), id)
	}
	return slices.ContainsFunc(trashed.Slots, isOwnOrNeeded) || slices.Contains(trashed.Trash.Pauses, s.svc.Id)
}
