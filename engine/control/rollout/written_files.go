package rollout

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// abortIfFileIsWritten fails a rollout that replaces a config which an old task has changed since the release was
// accepted, and reports whether it did. The rollback then keeps those changes.
func (s *step) abortIfFileIsWritten() bool {
	from := s.rollout.From.GetTask()
	if s.rollout.Phase != api.PhaseForward || !spec.HasWritableConfig(from) {
		return false
	}
	if s.view.Release(s.svc.Stack, s.rollout.Release).GetDropsFiles() {
		return false
	}
	for t := range s.view.EachTaskOf(s.svc.Id) {
		for _, path := range s.view.WrittenFilesKept(t, from) {
			if !slices.Contains(s.view.WrittenFilesKept(t, s.rollout.To.GetTask()), path) {
				s.abort(fmt.Sprintf("%s has just changed %s, which the release would replace", t.SlotId, path))
				return true
			}
		}
	}
	return false
}
