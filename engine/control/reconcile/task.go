package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// createTask creates the slot's next task, if it may have one.
func (s *service) createTask(slot *api.Slot) {
	if t := s.nextTask(slot); t != nil {
		s.addTask(slot, t)
	}
}

// createHeldTask creates the slot's next task on hold: it is prepared while its predecessor serves, and
// starts once that has stopped.
func (s *service) createHeldTask(slot *api.Slot) {
	if t := s.nextTask(slot); t != nil {
		t.Hold = true
		s.addTask(slot, t)
	}
}

// addTask adds a new task to the plan, and hands it to the scheduler unless it has to wait.
func (s *service) addTask(slot *api.Slot, t *api.Task) {
	s.Changes.Create = append(s.Changes.Create, t)
	t.Wait = s.placementWait(slot, t)
	if t.Wait == nil {
		s.Place = append(s.Place, t)
	}
}

// nextTask returns the task that the slot would get now, or nil if it may have none.
func (s *service) nextTask(slot *api.Slot) *api.Task {
	prev := state.Latest(s.tasks[slot.Id])
	// Another version, run or rollout starts afresh, whatever happened to the previous task.
	isRestart := prev != nil && matchesSlot(prev, slot) && prev.RolloutId == slot.RolloutId
	if isRestart {
		return s.taskAfter(prev, slot)
	}
	return s.newTask(slot)
}

// newTask returns the slot's next attempt, without adding it to the plan. Apply counts Slot.attempts up, so a plan can
// create only one task in each slot.
func (s *service) newTask(slot *api.Slot) *api.Task {
	t := &api.Task{
		Id: state.TaskID(slot.Id, slot.Attempts+1), ServiceId: s.svc.Id, SlotId: slot.Id, Attempt: slot.Attempts + 1,
		Version: slot.Version, Desired: api.TaskDesired_TASK_DESIRED_RUN, RolloutId: slot.RolloutId,
		Status: &api.TaskStatus{State: api.TaskState_TASK_STATE_PENDING, StateSince: stamp(s.now)},
		Run:    slot.Run, AwaitedPorts: s.awaitedPorts(slot),
	}
	t.Status.TaskId = t.Id
	return t
}

// placeOrWait hands a stored task without a node to the scheduler, or sets the reason why it waits.
func (s *service) placeOrWait(slot *api.Slot, t *api.Task) {
	if wait := s.placementWait(slot, t); wait != nil {
		s.setWait(t, wait)
	} else {
		s.Place = append(s.Place, t)
	}
}

// placementWait is like waitFor, but a rival overrides the other reasons.
func (s *service) placementWait(slot *api.Slot, t *api.Task) *api.Wait {
	wait := s.waitFor(slot, t) // even with a rival, as it notes when to plan again
	// A held task is placed despite its rival, as it is only prepared for now.
	if rival := s.rival(t); rival != nil && !t.Hold {
		return s.endWait(rival)
	}
	return wait
}

func last(ts []*api.Task) *api.Task {
	if len(ts) == 0 {
		return nil
	}
	return ts[len(ts)-1]
}

// matchesSlot reports whether a task is of its slot's version and run.
func matchesSlot(t *api.Task, slot *api.Slot) bool {
	return t.Version == slot.Version && t.Run == slot.Run
}

// placedTasks returns the tasks that have or had a node.
func placedTasks(tasks []*api.Task) []*api.Task {
	return slices.DeleteFunc(slices.Clone(tasks), func(t *api.Task) bool { return t.NodeId == "" })
}

// stopTasks stops some of a slot's tasks.
func (s *service) stopTasks(slot string, why *api.Phrase, which func(*api.Task) bool) {
	for _, t := range s.tasks[slot] {
		if which(t) {
			s.stop(t, why)
			s.giveUpIfLost(t) // no agent would confirm the stop
		}
	}
}
