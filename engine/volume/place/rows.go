package place

import (
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Facts about single rows and slots, and helpers for lists of rows.

// isBeforeCommit reports whether a row is in an operation that has yet to commit. The operation has already chosen its
// slots and rows, and would leave new ones behind.
func isBeforeCommit(row *api.Volume) bool { return row.Busy() && !row.Operation.Committed() }

// listsSlot reports whether a row, which may be nil, has the data of a slot.
func listsSlot(row *api.Volume, slot string) bool {
	_, found := slices.BinarySearch(row.GetSlots(), slot)
	return found
}

func addSlot(row *api.Volume, slot string) {
	if i, found := slices.BinarySearch(row.Slots, slot); !found {
		row.Slots = slices.Insert(row.Slots, i, slot)
	}
}

// listsNumberedSlot reports whether a row lists a slot of a replicated service or a job.
func listsNumberedSlot(row *api.Volume) bool {
	return slices.ContainsFunc(row.Slots, func(slot string) bool {
		_, key := splitSlot(slot)
		return isNumbered(key)
	})
}

// splitSlot returns the name of the service and the key in the id of a slot: "web" and "2" for "shop/web.2".
func splitSlot(id string) (service, key string) {
	_, name := spec.SplitServiceID(id)
	service, key, _ = strings.Cut(name, ".")
	return service, key
}

// isNumbered reports whether a key belongs to a numbered slot or its twin, rather than to a slot of a global service.
func isNumbered(key string) bool {
	_, err := strconv.Atoi(state.SlotNode(&api.Slot{Key: key})) // SlotNode strips a twin's "+"
	return err == nil
}

// isWithinCount reports whether a key is a number that doesn't exceed how many slots a service can have.
func isWithinCount(svc *api.ServiceSpec, key string) bool {
	number, err := strconv.Atoi(key)
	return err == nil && number <= Slots(svc)
}

func isPlaced(t *api.Task) bool { return t.NodeId != "" }

// hasStarted reports whether the program of a task has run.
func hasStarted(t *api.Task) bool {
	switch t.Status.GetState() {
	case api.TaskState_TASK_STATE_STARTING, api.TaskState_TASK_STATE_RUNNING, api.TaskState_TASK_STATE_COMPLETE:
		return true
	}
	return t.Status.GetStartedAt() != nil
}

// mounts reports whether a placed task mounts the volume of a row, in the row's generation.
func (l *Ledger) mounts(t *api.Task, row *api.Volume) bool {
	return t.Generations[row.Id] == row.Generation &&
		slices.ContainsFunc(l.view.TaskData(t), func(d spec.Data) bool { return d.Name == row.Name() })
}

// rowOn returns the first of the rows that is on a node, or nil.
func rowOn(rows []*api.Volume, node string) *api.Volume {
	for _, row := range rows {
		if row.NodeId == node {
			return row
		}
	}
	return nil
}

// filter returns the rows that match, in a new slice.
func filter(rows []*api.Volume, matches func(*api.Volume) bool) []*api.Volume {
	matching := make([]*api.Volume, 0, len(rows))
	for _, row := range rows {
		if matches(row) {
			matching = append(matching, row)
		}
	}
	return matching
}

// prefer returns the rows that are better, or all if none is.
func prefer(rows []*api.Volume, isBetter func(*api.Volume) bool) []*api.Volume {
	if slices.ContainsFunc(rows, isBetter) {
		return filter(rows, isBetter)
	}
	return rows
}

// appendOnce appends an item to a list unless it is the last one already.
func appendOnce[T comparable](list []T, item T) []T {
	if len(list) > 0 && list[len(list)-1] == item {
		return list
	}
	return append(list, item)
}

// hasWantedTaskOn reports whether a slot has a wanted task that has been placed on a row.
func (l *Ledger) hasWantedTaskOn(row *api.Volume, slot string) bool {
	return slices.ContainsFunc(l.view.TasksIn(slot), func(t *api.Task) bool {
		return state.Wanted(t) && t.NodeId == row.NodeId && l.mounts(t, row)
	})
}

// isFaulty reports whether no task may start on a row, whatever the state of its node. An unfilled row was created for
// a restore that hasn't delivered its data.
func isFaulty(row *api.Volume) bool {
	return row.Missing || row.Unowned || row.Outdated || state.IsUnfilled(row)
}
