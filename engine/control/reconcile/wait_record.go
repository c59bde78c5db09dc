package reconcile

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// newWait returns a wait that starts now, and has no deadline.
func (s *service) newWait(why *api.Phrase) *api.Wait {
	return &api.Wait{ReasonPhrase: why, Since: stamp(s.now)}
}

// setWait sets the wait of a stored task. If the task is waiting already, it keeps the start of that wait, and changes
// nothing unless the reason or the deadline differs. wait must not be nil.
func (s *service) setWait(t *api.Task, wait *api.Wait) {
	if old := t.Wait; old != nil {
		if phrase.Same(phrase.ReasonOf(old), phrase.ReasonOf(wait)) && proto.Equal(old.Deadline, wait.Deadline) {
			return
		}
		wait.Since = old.Since
	}
	s.change(&api.TaskChange{Id: t.Id, Wait: wait})
}

// setWaitOnce sets the wait of a task that has a node, unless another reason has claimed it.
func (s *service) setWaitOnce(t *api.Task, wait *api.Wait) {
	if s.claimWait(t) {
		s.setWait(t, wait)
	}
}

// claimWait reports whether the caller is the first in this plan with a reason why a placed task waits. Only the first
// may set the wait, since two reasons would replace each other in every plan.
func (s *service) claimWait(t *api.Task) bool {
	isFirst := !s.hasNewWait[t.Id]
	s.hasNewWait[t.Id] = true
	return isFirst
}

// clearStaleWaits ends a plan by clearing the waits of placed tasks that nothing has claimed. So no code has to notice
// that its reason is gone.
func (s *service) clearStaleWaits() {
	for _, t := range s.Tasks {
		waitsOnNode := t.Wait != nil && t.NodeId != "" && state.Wanted(t)
		if waitsOnNode && !s.hasNewWait[t.Id] {
			s.change(&api.TaskChange{Id: t.Id, ClearWait: true})
		}
	}
}
