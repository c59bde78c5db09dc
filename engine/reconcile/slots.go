package reconcile

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// slotsAtOnce bounds how many slots one plan adds, so that a mistaken count can be corrected while it is being carried
// out. A large service may double at once: each plan looks at all of its tasks.
func (s *service) slotsAtOnce() int { return max(2000, len(s.slotIDs)+s.quiet.all) }

// slots brings the set of slots to the declared one, then converges each slot.
func (s *service) slots() {
	wanted := map[string]bool{}
	keys := s.wantedKeys()
	slots := make([]*api.Slot, 0, len(keys))
	made, most := 0, s.slotsAtOnce()
	for _, key := range keys {
		id := state.SlotID(s.svc.Id, key)
		wanted[id] = true
		slot := s.slot[id]
		if slot == nil || slot.Removed {
			if made++; made > most {
				s.wakeAt(s.now)
				continue
			}
			slot = s.newSlot(id, key, slot)
			s.Changes.PutSlots = append(s.Changes.PutSlots, slot)
		} else if slot.Version != s.svc.Version && s.view.Settled(s.svc) {
			slot = proto.CloneOf(slot) // a plan from before the release was applied after it
			slot.Version = s.svc.Version
			s.Changes.PutSlots = append(s.Changes.PutSlots, slot)
		}
		slots = append(slots, slot)
	}
	var surge []*api.Slot
	for _, id := range s.slotIDs {
		if slot := s.slot[id]; !wanted[id] && s.surging(slot) {
			surge = append(surge, slot)
		}
	}
	s.anchored(append(keys, keysOf(surge)...))
	s.weigh(slots)
	for _, slot := range surge {
		wanted[slot.Id] = true
		if living, _ := s.count(slot.Id); living == 0 {
			if s.surge <= 0 {
				continue // until other tasks beside the slots have ended
			}
			s.surge--
		}
		s.converge(slot)
	}
	for _, slot := range slots {
		s.converge(slot)
	}
	for _, id := range s.slotIDs {
		if !wanted[id] {
			s.vacate(s.slot[id])
		}
	}
	s.move(slots)
	s.unexplain()
}

func (s *service) wantedKeys() []string {
	var keys []string
	if s.svc.Spec.Mode == api.ModeGlobal {
		for _, n := range s.nodesToPlan() {
			if s.eligible(n) {
				keys = append(keys, s.keyOn(n))
			}
		}
		return keys
	}
	for _, n := range s.numbers() {
		keys = append(keys, strconv.Itoa(n))
	}
	return keys
}

// eligible reports whether a global service wants a task on n. A paused or down node keeps the one
// that it has.
func (s *service) eligible(n *api.Node) bool {
	if s.drained(n) || s.whyNot(n) != "" {
		return false
	}
	slot := s.slot[state.SlotID(s.svc.Id, s.keyOn(n))]
	return slot != nil && !slot.Removed || n.Availability == api.NodeActive
}

// keyOn returns the key of a global service's slot on n: one of two, as an adopted surge has the
// second one.
func (s *service) keyOn(n *api.Node) string {
	other := state.OtherKey(n.Name)
	if slot := s.slot[state.SlotID(s.svc.Id, other)]; state.Declared(slot) {
		return other
	}
	return n.Name
}

// newSlot returns a new slot. Until a rollout is through, it starts at the version that is known to
// work.
func (s *service) newSlot(id, key string, old *api.Slot) *api.Slot {
	slot := &api.Slot{
		Id: id, ServiceId: s.svc.Id, Key: key, Version: s.svc.Version,
		Attempts: old.GetAttempts(), NodeId: old.GetNodeId(),
	}
	// A failed rollout isn't continued: its version is what the service wants.
	r := s.view.Rollout(s.svc.RolloutId)
	if !s.view.Settled(s.svc) && r.Phase == api.PhaseForward && r.Outcome != api.OutcomeFailed {
		slot.Version = r.FromVersion
	}
	return slot
}

// vacate stops the tasks of a slot that is no longer declared. Its row stays, so that ids of tasks
// are never reused while the service exists; only that of a global service on a removed node is
// deleted.
func (s *service) vacate(slot *api.Slot) {
	gone := true
	// Tasks of jobs don't serve, and a task that its node is no longer eligible for has to stop.
	must := s.svc.Spec.Mode == api.ModeJob || s.svc.Spec.Mode == api.ModeGlobal && !s.covered(state.SlotNode(slot))
	for _, t := range s.tasks[slot.Id] {
		if state.Live(t) {
			gone = false
			if !s.lose(t) {
				s.release(t, "its slot is no longer wanted", must)
			}
		}
	}
	if !slot.Removed {
		slot = proto.CloneOf(slot)
		slot.Removed, slot.Group = true, ""
		s.Changes.PutSlots = append(s.Changes.PutSlots, slot)
	}
	if !gone {
		return
	}
	for _, t := range s.tasks[slot.Id] {
		s.Changes.DeleteTasks = append(s.Changes.DeleteTasks, t.Id)
	}
	if s.svc.Spec.Mode == api.ModeGlobal && s.view.NodeNamed(state.SlotNode(slot)) == nil {
		s.Changes.DeleteSlots = append(s.Changes.DeleteSlots, slot.Id)
	}
}

// covered reports whether a global service still wants a task on the node of that name.
func (s *service) covered(name string) bool {
	n := s.view.NodeNamed(name)
	return n != nil && s.eligible(n)
}

// converge makes one slot run its version once.
func (s *service) converge(slot *api.Slot) {
	if slot.Version == "" {
		return // no task starts before the rollout sets a version
	}
	var current *api.Task
	var others []*api.Task // live, to be replaced by current
	successor := s.successor(slot)
	for _, t := range s.tasks[slot.Id] {
		if !state.Live(t) || (!state.Wanted(t) || s.node(t.NodeId) == nil) && s.lose(t) {
			continue
		}
		s.awaitNode(slot, t)
		s.explainAstray(t)
		stays := t.Move == "" || t == successor
		if state.Wanted(t) && belongs(t, slot) && s.misplaced(t) == "" && !s.away(t) && stays {
			if current != nil {
				// Two of one version: the serving one stays.
				if s.serving(current) && !s.serving(t) {
					t, current = current, t
				}
				others = append(others, current)
			}
			current = t
		} else {
			others = append(others, t)
		}
	}
	if current != nil && s.serving(current) {
		others = s.cancel(current, others)
	}
	stays := s.best(others)
	for _, t := range others {
		switch {
		case !state.Wanted(t), t == stays:
		case t.NodeId == "":
			s.stop(t, "superseded before it had a node")
		default:
			s.stop(t, "a newer version came before it was needed")
		}
	}
	switch {
	case current != nil && current.Hold:
		s.handOver(slot, current, others)
	case current != nil:
		for _, t := range others {
			if s.inRotation(current) {
				if !s.lose(t) && (!s.onProbation(slot) || !s.serving(t)) {
					s.stop(t, "replaced by "+current.Id)
				}
			} else if s.away(t) {
				continue // it is kept if its node comes back first
			} else if s.stopFirst(slot, others) {
				s.release(t, "replaced by "+current.Id, false)
			}
		}
		if current.NodeId == "" {
			s.pending(slot, current)
		} else if why := s.stuck(current); why != "" && !s.tied(slot, current) {
			s.leaving = append(s.leaving, leaving{slot, current, why})
		}
	case len(others) > 0 && stays == nil:
		// A stopping task blocks the slot as well: two tasks of one slot run only
		// in a start-first replacement.
	case stays != nil && s.away(stays):
		if !s.tied(slot, stays) {
			s.attempt(slot)
		}
	case stays != nil && s.stopFirst(slot, others):
		if belongs(stays, slot) {
			s.leaving = append(s.leaving, leaving{slot, stays, s.misplaced(stays)})
		} else {
			s.ahead(slot)
		}
	case len(others) > 1:
		// And never three: the stopping one has to end first.
	case stays != nil && !s.maySurge(stays):
	default:
		s.attempt(slot)
	}
}

// cancel stops the successors of a task that serves again, and returns the other tasks.
func (s *service) cancel(serves *api.Task, others []*api.Task) []*api.Task {
	return slices.DeleteFunc(others, func(t *api.Task) bool {
		needless := state.Wanted(t) && t.Version == serves.Version && t.Attempt > serves.Attempt && !s.serving(t)
		if needless {
			s.stop(t, serves.Id+" serves again")
		}
		return needless
	})
}

// onProbation reports whether a rollout is monitoring a slot's new task: the task that it replaces
// serves until that is over, so that a rollback restarts nothing.
func (s *service) onProbation(slot *api.Slot) bool {
	r := s.view.Rollout(s.svc.RolloutId)
	n := len(r.GetJournal())
	if n == 0 || r.Outcome != "" {
		return false
	}
	op := r.Journal[n-1]
	if op.Kind != api.OpWaitHealthy || op.EndedAt != nil || op.Duration.AsDuration() <= 0 {
		return false
	}
	if s.monitored == nil {
		s.monitored = slices.Sorted(slices.Values(op.Slots))
	}
	_, is := slices.BinarySearch(s.monitored, slot.Id)
	return is
}

// best returns the one of a slot's older tasks that stays until a newer one serves: one that
// serves, else the one that has advanced furthest.
func (s *service) best(ts []*api.Task) *api.Task {
	var b *api.Task
	for _, t := range ts {
		switch {
		case !state.Wanted(t), t.NodeId == "": // nobody would place it, or keep its wait up to date
		case b == nil, s.serving(t) && !s.serving(b),
			s.serving(t) == s.serving(b) && t.Status.GetState() > b.Status.GetState():
			b = t
		}
	}
	return b
}

// stopFirst reports whether others stop before their successor starts: as the rollout that set the
// slot's version asked, or, where they have that version already and only leave their node, as the
// service's update policy says.
func (s *service) stopFirst(slot *api.Slot, others []*api.Task) bool {
	order := slot.Order
	if order == "" || !slices.ContainsFunc(others, func(t *api.Task) bool { return t.Version != slot.Version }) {
		order = s.svc.Spec.Update.GetOrder()
	}
	return order == api.OrderStopFirst
}

// ahead creates the slot's next task on hold: it is prepared while its predecessor serves, and
// starts once that has stopped.
func (s *service) ahead(slot *api.Slot) {
	n := len(s.Changes.Create)
	s.attempt(slot)
	if len(s.Changes.Create) > n {
		s.Changes.Create[n].Hold = true
	}
}

// handOver stops the predecessors of a task that is prepared, or that can't be placed while they
// take its room, and then lets it start.
func (s *service) handOver(slot *api.Slot, next *api.Task, others []*api.Task) {
	if len(others) == 0 {
		s.change(&api.TaskChange{Id: next.Id, ClearHold: true})
	}
	if next.NodeId == "" {
		s.pending(slot, next)
	}
	for _, t := range others {
		if next.Status.GetPreparedAt() != nil || next.NodeId == "" && next.Wait != nil && s.waitFor(slot, next) == nil {
			s.release(t, "makes room for the next version", false)
		}
	}
}

// attempt creates the slot's next task, if it may have one.
func (s *service) attempt(slot *api.Slot) {
	if t := s.next(slot); t != nil {
		s.Changes.Create = append(s.Changes.Create, t)
		s.pending(slot, t)
	}
}

// next returns the task that the slot would get now, or nil if it may have none.
func (s *service) next(slot *api.Slot) *api.Task {
	t := &api.Task{
		Id: state.TaskID(slot.Id, slot.Attempts+1), ServiceId: s.svc.Id, SlotId: slot.Id, Attempt: slot.Attempts + 1,
		Version: slot.Version, Desired: api.TaskDesired_TASK_DESIRED_RUN, RolloutId: slot.RolloutId,
		Status: &api.TaskStatus{State: api.TaskState_TASK_STATE_PENDING, StateSince: stamp(s.now)},
		Run:    slot.Run,
	}
	t.Status.TaskId = t.Id
	prev := last(s.tasks[slot.Id])
	if prev != nil && belongs(prev, slot) && prev.RolloutId == t.RolloutId && !s.mayRetry(prev, t) {
		return nil
	}
	return t
}

// pending hands a task without a node to the scheduler, or sets the reason why it waits.
func (s *service) pending(slot *api.Slot, t *api.Task) {
	wait := s.waitFor(slot, t)
	if wait == nil {
		s.Place = append(s.Place, t)
		return
	}
	s.explain(t, wait)
}

// explain sets the wait of a task. It keeps the start of the wait before it, and changes nothing if
// the reason is the same.
func (s *service) explain(t *api.Task, wait *api.Wait) {
	if old := t.Wait; old != nil {
		if old.Reason == wait.Reason {
			return
		}
		wait.Since = old.Since
	}
	if t == last(s.Changes.Create) {
		t.Wait = wait
		return
	}
	s.change(&api.TaskChange{Id: t.Id, Wait: wait})
}

func keysOf(slots []*api.Slot) []string {
	keys := make([]string, len(slots))
	for i, slot := range slots {
		keys[i] = slot.Key
	}
	return keys
}

func last(ts []*api.Task) *api.Task {
	if len(ts) == 0 {
		return nil
	}
	return ts[len(ts)-1]
}

func sortChanges(c *api.Changes) {
	slices.SortStableFunc(c.Change, func(a, b *api.TaskChange) int { return cmp.Compare(a.Id, b.Id) })
}

func plural(n int, one string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %ss", n, one)
}
