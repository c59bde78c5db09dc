package reconcile

import (
	"cmp"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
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
		} else if r := s.view.Rollout(s.svc.RolloutId); slot.Version == "" && s.isHaltedAfterWake(r) {
			slot = proto.CloneOf(slot)
			slot.Version = r.FromVersion
			s.Changes.PutSlots = append(s.Changes.PutSlots, slot)
		}
		slots = append(slots, slot)
	}
	var surge []*api.Slot
	for _, id := range s.slotIDs {
		if slot := s.slot[id]; !wanted[id] && s.surging(slot) {
			surge, keys = append(surge, slot), append(keys, slot.Key)
		}
	}
	s.anchored(keys)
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
		if !wanted[id] && !s.standsIn(s.slot[id]) {
			s.vacate(s.slot[id])
		}
	}
	s.stopStranded(slots)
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
	if s.svc.Spec.Autoscale != nil && state.Replicas(s.svc) == 1 && s.view.Declared(s.svc.Id) == 0 && s.hasData() {
		return []string{s.view.WakingKey(s.svc.Id)}
	}
	for _, n := range s.numbers() {
		keys = append(keys, strconv.Itoa(n))
	}
	return keys
}

// eligible reports whether a global service wants a task on n. A paused or down node keeps the one
// that it has.
func (s *service) eligible(n *api.Node) bool {
	if s.drained(n) || s.whyNot(n) != nil || spec.MissingPlatform(s.svc.Spec.Task, n) != "" {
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
		if r.Plain {
			slot.Version = r.ToVersion
		} else if s.isWokenBy(r) {
			slot.Version = ""
		}
	}
	return slot
}

// vacate stops the tasks of a slot that is no longer declared. Its row stays, so that ids of tasks
// are never reused while the service exists; only that of a global service on a removed node is
// deleted.
func (s *service) vacate(slot *api.Slot) {
	gone, isGlobal, n := true, s.svc.Spec.Mode == api.ModeGlobal, s.view.NodeNamed(state.SlotNode(slot))
	// Tasks of jobs don't serve, and a task that its node is no longer eligible for has to stop.
	must := s.svc.Spec.Mode == api.ModeJob || isGlobal && (n == nil || !s.eligible(n))
	must = must || s.isInTheWay(slot) || s.isAdopted(slot) // an adopted twin only gets here once it is needless
	for _, t := range s.tasks[slot.Id] {
		if state.Live(t) {
			gone = false
			if s.isLost(t) {
				s.lose(t)
			} else {
				s.release(t, phrase.SlotUnwanted, must || s.holdsUpNewMode(t))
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
	if isGlobal && n == nil {
		s.Changes.DeleteSlots = append(s.Changes.DeleteSlots, slot.Id)
	}
}

// holdsUpNewMode reports whether a task of a service's new mode waits for t, and all others that don't serve wait for
// their predecessors too. Keeping t for min_available would then keep the service from ever reaching it.
func (s *service) holdsUpNewMode(t *api.Task) (is bool) {
	if s.quiet.starting > 0 || !s.view.HasFormerMode(t) {
		return false
	}
	for _, o := range s.Tasks {
		switch why := o.Wait.GetReasonPhrase(); {
		case !state.Live(o), state.Wanted(o) && s.serving(o):
		case why.GetCode() == phrase.VolumeInUse("", "").Code && state.Live(s.view.Task(why.Args[0])):
			is = is || why.Args[0] == t.Id
		default:
			return false
		}
	}
	return is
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
	t, prev := s.newTask(slot), state.Latest(s.tasks[slot.Id])
	if prev != nil && belongs(prev, slot) && prev.RolloutId == t.RolloutId && !s.mayRetry(prev, t) {
		return nil
	}
	return t
}

func (s *service) newTask(slot *api.Slot) *api.Task {
	t := &api.Task{
		Id: state.TaskID(slot.Id, slot.Attempts+1), ServiceId: s.svc.Id, SlotId: slot.Id, Attempt: slot.Attempts + 1,
		Version: slot.Version, Desired: api.TaskDesired_TASK_DESIRED_RUN, RolloutId: slot.RolloutId,
		Status: &api.TaskStatus{State: api.TaskState_TASK_STATE_PENDING, StateSince: stamp(s.now)},
		Run:    slot.Run,
	}
	t.Status.TaskId = t.Id
	if s.run != nil && s.view.Cluster().GetVersion() >= deadlineSet {
		t.Deadline = s.run.Deadline
	}
	return t
}

// pending hands a task without a node to the scheduler, or sets the reason why it waits.
func (s *service) pending(slot *api.Slot, t *api.Task) {
	wait := s.waitFor(slot, t)
	if rival := s.rival(t); rival != nil && !t.Hold {
		wait = s.awaitsEnd(rival)
	}
	if wait == nil {
		s.Place = append(s.Place, t)
		return
	}
	s.explain(t, wait)
}

// explain sets the wait of a task. It keeps the start of the wait before it, and changes nothing if
// the reason and the deadline are the same.
func (s *service) explain(t *api.Task, wait *api.Wait) {
	if old := t.Wait; old != nil {
		if phrase.Same(phrase.ReasonOf(old), phrase.ReasonOf(wait)) && proto.Equal(old.Deadline, wait.GetDeadline()) {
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

func last(ts []*api.Task) *api.Task {
	if len(ts) == 0 {
		return nil
	}
	return ts[len(ts)-1]
}

func sortChanges(c *api.Changes) {
	slices.SortStableFunc(c.Change, func(a, b *api.TaskChange) int { return cmp.Compare(a.Id, b.Id) })
}
