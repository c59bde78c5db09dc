package reconcile

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/place"
)

// Tasks of a node that stops sending heartbeats: in most cases the node is cut
// off or restarts, and its tasks still run. So a successor is started first, and
// the task is given up only once that serves. If the node comes back earlier, the
// task serves again and the successor is canceled. Tasks that can't run on another
// node wait for their own, as do those that must not run twice (at_most_one.go).

// away reports whether a task's node has been down, or unable to observe it, for longer than the service waits.
func (s *service) away(t *api.Task) bool {
	since, unknown := s.unknownSince(t)
	if !unknown {
		return s.isReturning(t)
	}
	if until := since.Add(s.rescheduleAfter(t)); s.now.Before(until) {
		s.wakeAt(until)
		return t.Unreachable && s.isUnobserved(t) // its node is back without its runtime
	}
	return true
}

// reach takes tasks on unreachable nodes out of rotation, and puts them back once their node is up.
func (s *service) reach() {
	for _, id := range s.slotIDs {
		for _, t := range s.tasks[id] {
			away := (state.Wanted(t) || s.isIrreplaceable(t)) && s.away(t)
			if state.Live(t) && away != t.Unreachable {
				s.change(&api.TaskChange{Id: t.Id, Unreachable: away, Reachable: !away})
			}
			if away && s.isIrreplaceable(t) {
				s.awaitReturn(t)
			}
		}
	}
}

// hostPatience is how long a host may keep a task from starting before another node is tried. It doubles with each
// node that the slot has just left for that reason, since all of them may merely be slow.
const hostPatience = 10 * time.Second

// stuck returns why its host has kept a task from starting for too long, or nil.
func (s *service) stuck(t *api.Task) *api.Phrase {
	since := t.Status.GetHostFaultSince()
	if since == nil || t.Status.State >= api.TaskState_TASK_STATE_STARTING {
		return nil
	}
	patience := hostPatience
	if t.Status.UnobservedSince != nil {
		patience = s.rescheduleAfter(t)
	}
	if n := s.departures(t); n > 0 {
		patience = max(patience, hostPatience<<min(n, maxDoublings))
	}
	if until := since.AsTime().Add(patience); s.now.Before(until) {
		s.wakeAt(until)
		return nil
	}
	return phrase.NodeCannotStart(s.node(t.NodeId).GetName(), t.Status.Message)
}

// maxDoublings limits hostPatience to 160 s.
const maxDoublings = 4

// departures returns how many attempts in a row before t have left a node that couldn't start them.
func (s *service) departures(t *api.Task) (n uint64) {
	for isDeparture(s.view.Task(state.TaskID(t.SlotId, t.Attempt-n-1))) {
		n++
	}
	return n
}

func isDeparture(t *api.Task) bool {
	return t.GetStopReasonPhrase().GetCode() == phrase.NodeCannotStart("", "").Code
}

// isLost reports whether nobody can stop a task, because its node was removed or is down. An irreplaceable
// task waits for a node that is down.
func (s *service) isLost(t *api.Task) bool {
	return t.NodeId != "" && (s.node(t.NodeId) == nil || s.away(t) && !s.isIrreplaceable(t))
}

// lose marks a task as lost, if it is. Callers pass a task that is still wanted only if its node was
// removed or its successor serves.
func (s *service) lose(t *api.Task) {
	switch {
	case !s.isLost(t):
	case s.node(t.NodeId) == nil:
		s.lost(t, phrase.NodeRemoved)
	default:
		s.lost(t, s.whyUnknown(t))
	}
}

func (s *service) lost(t *api.Task, why *api.Phrase) {
	s.change(&api.TaskChange{Id: t.Id, Lost: true, Desired: api.TaskDesired_TASK_DESIRED_STOP, StopReasonPhrase: why})
}

// awaitNode sets the wait of a task on a node that is down: until when the node is waited for, or
// what ties the task to it.
func (s *service) awaitNode(slot *api.Slot, t *api.Task) {
	n := s.node(t.NodeId)
	away := s.away(t)
	if n.GetStatus() != api.NodeDown || !state.Wanted(t) || !away && s.svc.Spec.GetRescheduleAfter() == nil {
		return
	}
	w := &api.Wait{ReasonPhrase: phrase.AwaitsNode(n.Name), Since: n.StatusSince}
	if row := s.heldBy(slot, t); row != nil {
		w.ReasonPhrase = phrase.AwaitsVolumeNode(n.Name, row.Name())
		if s.view.Cluster().GetVolumesRecorded() {
			w.ReasonPhrase = place.Lost(s.view, row, phrase.VolumeOnDownNode(row.Id, n.Name))
		}
	}
	if !away {
		w.Deadline = stamp(n.StatusSince.AsTime().Add(s.rescheduleAfter(t)))
	}
	s.explainOnce(t, w)
}

// tied reports whether a slot can run nowhere but on the node of its task t.
func (s *service) tied(slot *api.Slot, t *api.Task) bool {
	return s.svc.Spec.Mode == api.ModeGlobal || s.heldBy(slot, t) != nil
}

// heldBy returns the row of the data that ties a slot to the node of its task t, or nil.
func (s *service) heldBy(slot *api.Slot, t *api.Task) *api.Volume {
	if h := s.homeOf(slot); h.IsFixed() && h.Node == t.NodeId {
		return h.Row
	}
	return nil
}

// homeOf returns where the data of a slot's version is, or nil.
func (s *service) homeOf(slot *api.Slot) *place.Home {
	if s.svc.Spec.Mode == api.ModeGlobal || len(s.view.Version(s.svc.Id, slot.Version).GetTask().GetMounts()) == 0 {
		return nil
	}
	if s.ledger == nil {
		s.ledger, s.homes = place.NewLedger(s.view), map[string]*place.Home{}
	}
	h, known := s.homes[slot.Id]
	if !known {
		h = s.ledger.Home(s.svc, &api.Task{SlotId: slot.Id, Version: slot.Version})
		s.homes[slot.Id] = h
	}
	return h
}

// awaitsData reports whether the next task of a slot couldn't start even if there were room.
func (s *service) awaitsData(slot *api.Slot) bool {
	h := s.homeOf(slot)
	return h != nil && h.Wait != nil
}

// awaitData sets the wait of a task whose agent doesn't start it because of a volume.
func (s *service) awaitData(t *api.Task) {
	if why := place.Blocked(s.view, s.svc, t); why != nil && state.Wanted(t) {
		s.explainOnce(t, &api.Wait{ReasonPhrase: why, Since: stamp(s.now)})
	}
}

// watch handles the live attempts of a job's slot, oldest first: one whose node is down gets a
// successor, and is lost once that runs.
func (s *service) watch(slot *api.Slot, attempts []*api.Task) {
	first, newest := attempts[0], last(attempts)
	s.leaveRuntime(slot, first)
	if s.awaitData(first); first.NodeId != "" && first.Wait != nil && !s.explains[first.Id] {
		s.change(&api.TaskChange{Id: first.Id, ClearWait: true})
	}
	switch {
	case first.NodeId == "":
		s.pending(slot, first)
	case !state.Wanted(first) || s.node(first.NodeId) == nil:
		s.lose(first)
	case !s.away(first) && first != newest:
		s.stop(newest, phrase.RunsOn(first.Id))
	case !s.away(first) || s.tied(slot, first) || s.isIrreplaceable(first):
	case first == newest:
		s.attempt(slot)
	case newest.Status.GetState() >= api.TaskState_TASK_STATE_STARTING:
		s.lose(first)
	case newest.NodeId == "":
		s.pending(slot, newest)
	}
}
