package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/place"
)

// isTied reports whether a slot can run nowhere but on the node of its task t.
func (s *service) isTied(slot *api.Slot, t *api.Task) bool {
	return s.isGlobal() || s.tyingVolume(slot, t) != nil
}

// tyingVolume returns the row of the data for which a slot's next task would have to run on the node of t, or nil.
func (s *service) tyingVolume(slot *api.Slot, t *api.Task) *api.Volume {
	// A home isn't fixed if it is nil, or if its copy holds no data yet, so that another node will do.
	if home := s.homeOf(slot); home.IsFixed() && home.Node == t.NodeId {
		return home.Row
	}
	return nil
}

// homeOf returns where the data of a slot's version is, or nil. The slots of a global service need no home, as each
// belongs to its node anyway.
func (s *service) homeOf(slot *api.Slot) *place.Home {
	if s.isGlobal() || len(s.view.Version(s.svc.Id, slot.Version).GetTask().GetMounts()) == 0 {
		return nil
	}
	if s.ledger == nil {
		s.ledger = place.NewLedger(s.view)
		s.homes = map[string]*place.Home{}
	}
	home, known := s.homes[slot.Id]
	if !known {
		home = s.ledger.Home(s.svc, &api.Task{SlotId: slot.Id, Version: slot.Version})
		s.homes[slot.Id] = home
	}
	return home
}

// awaitsData reports whether the next task of a slot couldn't start even if there were room.
func (s *service) awaitsData(slot *api.Slot) bool {
	home := s.homeOf(slot)
	return home != nil && home.Wait != nil
}

// explainBlockedByVolume sets the wait of a task whose agent doesn't start it because of a volume.
func (s *service) explainBlockedByVolume(t *api.Task) {
	if why := place.Blocked(s.view, s.svc, t); why != nil && state.Wanted(t) {
		s.setWaitOnce(t, s.newWait(why))
	}
}

// hasData reports whether the service's slots have data of their own: on their nodes, or in volumes that are named
// after them. Such slots aren't interchangeable when the service scales down or wakes.
func (s *service) hasData() bool {
	return len(s.view.DataOf(s.svc.Id, s.svc.Version)) > 0 ||
		slices.ContainsFunc(s.svc.Spec.GetTask().GetMounts(), func(m *api.Mount) bool {
			return m.Type == api.MountVolume && api.PerTask(m.Source)
		})
}

// volumeBlockingDrain returns the id of a volume that keeps a task on its node although that is drained, or "".
func (s *service) volumeBlockingDrain(t *api.Task) string {
	// A drain stops the task of a global service whatever it mounts. And until an upgraded cluster has recorded its
	// volumes, there are no rows to go by.
	if s.isGlobal() || !s.view.Cluster().GetVolumesRecorded() {
		return ""
	}
	for _, d := range s.view.TaskData(t) {
		if row := s.view.CopyOn(api.VolumeID(s.svc.Stack, d.Name), t.NodeId); row != nil {
			return row.Id
		}
	}
	// A task without data takes part in the move of a volume if `near` ties it to a user of that volume. It stays until
	// the move is committed. Until then, UncommittedSource is the node that the volume is to leave.
	if s.view.UncommittedSource(t.SlotId) == t.NodeId && IsNearAny(s.view, s.svc) {
		return s.view.LastOperationRow(t.SlotId).Id
	}
	return ""
}

// explainHeldByVolume sets the wait of a task that its volume keeps on a drained node, unless the volume is moving.
func (s *service) explainHeldByVolume(t *api.Task) {
	n := s.node(t.NodeId)
	if n == nil || !s.isDrained(n) || n.DrainStops { // stopStranded handles a drain with --stop
		return
	}
	if !state.Wanted(t) || s.view.LastOperationRow(t.SlotId).Busy() {
		return
	}
	if id := s.volumeBlockingDrain(t); id != "" && state.Ready(t) { // otherwise its agent's message matters more
		s.setWaitOnce(t, s.newWait(phrase.HeldByVolume(n.Name, id)))
	}
}
