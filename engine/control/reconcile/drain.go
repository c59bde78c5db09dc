package reconcile

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// followWithin is how long a node may take to apply an epoch before it is no longer waited for. A
// node that is cut off is down far sooner.
const followWithin = 15 * time.Second

// drain lets stopping tasks stop once no node sends them new connections and nothing is in flight
// to them, or their drain period is over.
func (s *service) drain() {
	startsFirst := s.startsComeFirst()
	for _, id := range s.slotIDs {
		for _, t := range s.tasks[id] {
			if t.Desired != api.TaskDesired_TASK_DESIRED_STOP || t.Drained || !state.Live(t) {
				continue
			}
			end := state.DrainEnd(s.view, t)
			if !s.now.Before(end) && s.linger(t) {
				continue
			}
			latest := span.Later(t.StopSince.AsTime().Add(followWithin), end)
			switch over := !s.now.Before(end); {
			case s.applied(t) && (over || s.followed.InFlight[t.Id] == 0 && !startsFirst),
				!s.now.Before(latest), s.node(t.NodeId) == nil:
				s.change(&api.TaskChange{Id: t.Id, Drained: true, Cut: s.followed.InFlight[t.Id]})
			case over:
				s.Follows = true
				s.wakeAt(latest)
			default:
				s.Follows = true
				s.wakeAt(end)
			}
		}
	}
}

// startsComeFirst reports whether replaced tasks, which get no more traffic, use up their drain period: a rollback of
// all slots at once is still starting tasks, and none of these waits for room. Stopping containers slows down starts,
// and so prolongs the time in which the bad version serves.
func (s *service) startsComeFirst() bool {
	if !state.IsRushingBack(s.view.Rollout(s.svc.RolloutId)) {
		return false
	}
	isStarting := false
	for _, t := range s.view.TasksOf(s.svc.Id) {
		switch {
		case t.Version != s.svc.Version || !state.Wanted(t):
		case t.Hold || t.NodeId == "":
			return false
		case !state.Ready(t):
			isStarting = true
		}
	}
	return isStarting
}

// applied reports whether every node has applied the task's newest change in the endpoint table.
func (s *service) applied(t *api.Task) bool {
	if t.Epoch <= s.followed.Applied {
		return true
	}
	s.Follows = true
	return false
}

// inRotation reports whether a task has taken over: it serves, and every node sends it new
// connections.
func (s *service) inRotation(t *api.Task) bool { return s.serving(t) && s.applied(t) }
