package schedule

import (
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// keptRoom is what an ended task keeps reserved for the next task of its slot; see state.View.RoomKeeper.
type keptRoom struct {
	task *api.Task
	spec *api.TaskSpec
}

// keepsRoom reports whether an ended task keeps its room.
func (p *placer) keepsRoom(t *api.Task) bool {
	// The first test only saves the lookup for most tasks.
	return state.HasEndedForData(t) && p.cluster.RoomKeeper(t.SlotId).GetId() == t.Id
}

// hasKeptRoom reports whether a request may use room that the other requests of its service may not.
func (p *placer) hasKeptRoom(r Request) bool {
	return TakesRoom(r.Spec) && p.cluster.RoomKeeper(r.Task.SlotId) != nil
}

// isOpenTo reports whether a request may use kept room.
func (k keptRoom) isOpenTo(r Request) bool {
	if k.task.SlotId == r.Task.SlotId {
		return true
	}
	// An undelete may bring a database back to a node whose room is kept for one of its clients. The two would wait
	// for each other forever, although the client could run elsewhere.
	stack, _ := spec.SplitServiceID(k.task.ServiceId)
	return r.goesFirst() && r.Service.Stack == stack
}

// keptRoomFilter rejects a node on which a task would only pass some filters by using room that is kept for another.
func keptRoomFilter(r Request, filters ...filter) filter {
	return func(c *candidate) *api.Phrase {
		if len(c.kept) == 0 || firstRefusal(filters, c) != nil {
			return nil // the filters give their own reasons
		}
		fuller := c.withOwnReservations()
		for _, k := range c.kept {
			if k.isOpenTo(r) {
				continue
			}
			fuller.reserve(k.task.Id, k.spec)
			if firstRefusal(filters, fuller) != nil {
				return phrase.KeepsRoom(k.task.SlotId)
			}
		}
		return nil
	}
}

// withOwnReservations returns a copy of a node whose reservations can grow without changing the original.
func (c *candidate) withOwnReservations() *candidate {
	clone := *c
	clone.ports = maps.Clone(c.ports)
	for key, occupants := range clone.ports {
		clone.ports[key] = slices.Clone(occupants)
	}
	return &clone
}

// useKeptRoom ends what a node keeps for a slot, because the slot's next task now reserves it.
func (c *candidate) useKeptRoom(slot string) {
	c.kept = slices.DeleteFunc(c.kept, func(k keptRoom) bool { return k.task.SlotId == slot })
}
