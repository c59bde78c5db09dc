package control

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/spec"
	"orch/engine/state"
)

// To mark a service is to make it due for the next pass. Marking too much only costs time, but a missing mark leaves a
// service waiting. So whatever a plan reads needs a case here. A service's focus lists the slots that its next plan
// reads, and Touch adds one. Without a focus, the plan reads all slots, and Touch does nothing.

// Changed marks the services that changes of the state concern: those whose rows have changed, their neighbours, and,
// if there may be new room, those with unplaced tasks.
func (d *Dirty) Changed(v state.View, changes []state.Change) {
	scan := changeScan{Dirty: d, view: v, changed: map[string]bool{}}
	for _, c := range changes {
		for _, delta := range c.Deltas {
			d.markForSnapshots(v, delta)
			scan.rowChanged(delta)
		}
	}
	if len(scan.nodes) > 0 {
		scan.markNodeWatchers()
	}
	d.markNeighbours(v, scan.changed)
	// Paused services wait for each other's tasks, even without a dependency.
	for _, row := range v.PausingVolumes() {
		hasChanged := func(svc *api.Service) bool { return scan.changed[svc.Id] }
		if slices.ContainsFunc(v.ServicesOf(row.Stack()), hasChanged) {
			scan.markAllSlots(row.Stack())
		}
	}
	if scan.mayHaveRoom {
		for id := range d.awaitRoom {
			d.due[id] = true
		}
	}
}

// changeScan collects the effects that many changes have in common, so that each is handled only once.
type changeScan struct {
	*Dirty
	view        state.View
	changed     map[string]bool // ids of the services whose neighbours have to be marked too
	nodes       []string        // names of the nodes that have changed
	mayHaveRoom bool            // unplaced tasks may now find a node, room, their data or an address
}

func (s *changeScan) markWithNeighbours(service string) {
	s.due[service] = true
	s.changed[service] = true
}

func (s *changeScan) markSlot(service, slot string) {
	s.markWithNeighbours(service)
	s.focus[service].Touch(slot)
}

func (s *changeScan) markAllSlots(stack string) {
	for _, svc := range s.view.ServicesOf(stack) {
		s.due[svc.Id] = true
		delete(s.focus, svc.Id)
	}
}

// rowChanged marks the services that one row concerns. For a deleted row, it goes by the last state.
func (s *changeScan) rowChanged(delta state.Delta) {
	row := delta.After
	isDeleted := row == nil
	if isDeleted {
		row = delta.Before
	}
	switch row := row.(type) {
	case *api.Task:
		before, _ := delta.Before.(*api.Task)
		s.taskChanged(before, row, isDeleted)
	case *api.Slot:
		before, _ := delta.Before.(*api.Slot)
		s.slotChanged(before, row, isDeleted)
	case *api.Service:
		before, _ := delta.Before.(*api.Service)
		s.serviceChanged(before, row, isDeleted)
	case *api.Node:
		before, _ := delta.Before.(*api.Node)
		s.nodeChanged(before, row)
	case *api.Release:
		before, _ := delta.Before.(*api.Release)
		s.releaseChanged(before, row)
	case *api.Volume:
		before, _ := delta.Before.(*api.Volume)
		s.markVolumeUsers(before.GetSlots(), row.Slots, row.Operation.GetSlots())
		mayRestartFailedSlots := row.InTrash() && row.Origin != nil // see reconcile/restart_data.go
		if state.IsPausing(before) || state.IsPausing(row) || mayRestartFailedSlots {
			s.markAllSlots(row.Stack())
		}
		s.mayHaveRoom = true
	case *api.Cluster:
		before, _ := delta.Before.(*api.Cluster)
		if before.GetVolumesRecorded() != row.VolumesRecorded { // it decides how tasks find their data
			s.markAll(s.view)
		}
	case *api.Rollout:
		s.due[row.ServiceId] = true
	case *api.Stack:
		for _, svc := range s.view.ServicesOf(row.Name) {
			s.markWithNeighbours(svc.Id)
		}
	}
}

func (s *changeScan) taskChanged(before, t *api.Task, isDeleted bool) {
	s.markSlot(t.ServiceId, t.SlotId)
	// While an operation on volumes stops the tasks of its slots, some of them wait for the others.
	if row := s.view.LastOperationRow(t.SlotId); row.GetOperation().Halts() {
		s.markVolumeUsers(row.Slots, row.Operation.Slots)
	}
	// The room of a task that was scaled away or lingers counts as free before the task has ended (see reclaim.go).
	yieldsRoom := state.IsScaledAway(t) || state.IsLingering(t)
	if isDeleted || !state.Live(t) || yieldsRoom {
		s.mayHaveRoom = true
	}
	// A task that gets a node frees the room that its predecessor has kept for it, perhaps on another node.
	isNewlyPlaced := before.GetNodeId() == "" && t.NodeId != ""
	if isNewlyPlaced && t.Attempt > 1 {
		s.mayHaveRoom = true
	}
}

func (s *changeScan) slotChanged(before, slot *api.Slot, isDeleted bool) {
	s.markSlot(slot.ServiceId, slot.Id)
	// A focus relies on the set of replicas staying the same.
	if isDeleted || reconcile.ChangesReplicas(before, slot) {
		delete(s.focus, slot.ServiceId)
	}
	if isDeleted || before.GetNodeId() != slot.NodeId || before.GetVersion() != slot.Version {
		s.mayHaveRoom = true // other slots may want its data
	}
}

func (s *changeScan) serviceChanged(before, svc *api.Service, isDeleted bool) {
	s.markWithNeighbours(svc.Id)
	if isDeleted && len(svc.Addresses) > 0 {
		s.mayHaveRoom = true // its addresses are free
	}
	isRedeclared := before.GetRelease() != svc.Release || before.GetVersion() != svc.Version ||
		before.GetRemoved() != svc.Removed
	if isRedeclared {
		delete(s.focus, svc.Id) // so that the next pass refreshes the rows of its volumes
		if hasMounts(before) || hasMounts(svc) {
			s.mayHaveRoom = true // other services may be waiting for its data
		}
	}
	// A run of a job may have started or ended, and a rollout may be waiting for it. Rows are immutable, so a run that
	// has changed has another pointer.
	if before != nil && before.Run != svc.Run {
		s.markOpenRollouts(s.view)
	}
}

func hasMounts(svc *api.Service) bool { return len(svc.GetSpec().GetTask().GetMounts()) > 0 }

func (s *changeScan) nodeChanged(before, n *api.Node) {
	s.mayHaveRoom = true
	s.nodes = append(s.nodes, n.Name)
	if before != nil {
		s.nodes = append(s.nodes, before.Name) // slots are named after nodes, so a former name counts too
	}
	for _, t := range s.view.TasksOn(n.Id) {
		s.markSlot(t.ServiceId, t.SlotId)
	}
}

// markVolumeUsers marks the slots that the row of a volume lists, if their services still exist.
func (s *changeScan) markVolumeUsers(lists ...[]string) {
	for _, slot := range slices.Concat(lists...) {
		service, _, _ := strings.Cut(slot, ".")
		if s.view.Service(service) != nil {
			s.due[service] = true
			s.focus[service].Touch(slot)
		}
	}
}

// releaseChanged marks the services whose steps in a release have changed, or all of its services when it
// has ended or is rolled back.
func (d *Dirty) releaseChanged(before, r *api.Release) {
	concernsAll := before != nil && (before.Phase != r.Phase || before.Outcome != r.Outcome)
	for i, step := range r.Steps {
		if concernsAll || hasStepChanged(before, i, step) {
			d.due[spec.ServiceID(r.Stack, step.Service)] = true
		}
	}
}

// hasStepChanged reports whether step i of a release has another state than in the row before, which may be nil.
func hasStepChanged(before *api.Release, i int, step *api.ReleaseStep) bool {
	if i < len(before.GetSteps()) && before.Steps[i] == step {
		return false // the two rows share most steps, which saves the search
	}
	return state.Step(before, step.Service).GetState() != step.State
}

// markOpenRollouts marks the services with rollouts, which may wait for a job or a node.
func (d *Dirty) markOpenRollouts(v state.View) {
	for _, r := range v.OpenRollouts() {
		d.due[r.ServiceId] = true
	}
}

// markNeighbours marks the services that depend on the changed ones or run near them, and, as services stop in reverse
// order, those that the changed ones depend on.
func (d *Dirty) markNeighbours(v state.View, changed map[string]bool) {
	for id := range changed {
		for _, on := range state.Needs(v.Service(id)) {
			d.due[on] = true
		}
		d.markDependents(v, id, map[string]bool{})
	}
}

// markDependents marks the services that need the service id. It also looks past jobs: if web depends on the job
// migrate, and that job on db, then web waits for db to wake.
func (d *Dirty) markDependents(v state.View, id string, seen map[string]bool) {
	for _, svc := range v.Needing(id) {
		d.due[svc.Id] = true
		if svc.Spec.Mode == api.ModeJob && !seen[svc.Id] {
			seen[svc.Id] = true
			d.markDependents(v, svc.Id, seen)
		}
	}
}

// markNodeWatchers marks the services that a node concerns even if it has none of their tasks. These are the global
// ones, and those in a rollout or release, for which it matters where ports are open and whether another host is left.
func (s *changeScan) markNodeWatchers() {
	names := slices.Compact(s.nodes) // a name mostly comes twice in a row, and other duplicates do no harm
	for _, svc := range s.view.GlobalServices() {
		for _, name := range names {
			s.markSlot(svc.Id, state.SlotID(svc.Id, name))
		}
	}
	for id := range s.crowded {
		s.due[id] = true
	}
	s.markOpenRollouts(s.view)
	for _, r := range s.view.OpenReleases() {
		for _, step := range r.Steps {
			if step.State == api.StepBegun {
				s.due[spec.ServiceID(r.Stack, step.Service)] = true
			}
		}
	}
}
