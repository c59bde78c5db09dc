package state

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"orch/engine/api"
)

// TasksIn returns the tasks of a slot, oldest first.
func (v View) TasksIn(slot string) []*api.Task {
	// The prefix "web.a#" also finds the tasks of a global service on a node that is named "a#b".
	isOfOtherSlot := func(t *api.Task) bool { return t.SlotId != slot }
	return byAttempt(slices.DeleteFunc(list[*api.Task](v, taskTable, slot+"#"), isOfOtherSlot))
}

// SlotTasks returns the slots of a service in the order of their ids, each with its tasks, oldest first.
func (v View) SlotTasks(service string) iter.Seq2[*api.Slot, []*api.Task] {
	return func(yield func(*api.Slot, []*api.Task) bool) {
		tasks := v.TasksOf(service)
		// They are in this order already, unless a key has a character that sorts before #.
		slices.SortFunc(tasks, func(a, b *api.Task) int { return strings.Compare(a.SlotId, b.SlotId) })
		// Both lists are sorted by slot, so each slot takes its tasks from the front.
		for row := range v.db.Prefix(slotTable, SlotID(service, "")) {
			slot := row.(*api.Slot)
			for len(tasks) > 0 && tasks[0].SlotId < slot.Id {
				tasks = tasks[1:] // its slot is gone
			}
			n := 0
			for n < len(tasks) && tasks[n].SlotId == slot.Id {
				n++
			}
			if !yield(slot, byAttempt(tasks[:n:n])) {
				return
			}
			tasks = tasks[n:]
		}
	}
}

func byAttempt(tasks []*api.Task) []*api.Task {
	slices.SortFunc(tasks, func(a, b *api.Task) int { return cmp.Compare(a.Attempt, b.Attempt) })
	return tasks
}
