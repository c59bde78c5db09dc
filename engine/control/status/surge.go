package status

import (
	"slices"

	"orch/engine/state"
)

// countSurgeIfAlone counts the slots of a surge as ready if no regular one is, as when the old version fails while a
// canary awaits its promotion. A version without a ready task gets no requests, so clients are served by the surge.
//
// It then returns a warning. Only what operators see counts like this. Releases go by Progress, where a surge must not
// make up for a replica.
func (s *summary) countSurgeIfAlone() (warning string) {
	if s.Ready > 0 {
		return ""
	}
	var serving int32
	for slot, tasks := range s.view.SlotTasks(s.svc.Id) {
		if state.SlotRoleOf(slot).InSurge() && slices.ContainsFunc(tasks, s.isKnownToServe) {
			serving++
		}
	}
	s.Ready = min(serving, s.Want)
	if s.Ready > 0 {
		return "none of its regular tasks is ready, so its rollout's new ones get all requests"
	}
	return ""
}
