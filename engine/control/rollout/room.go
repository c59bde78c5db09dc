package rollout

import (
	"maps"
	"math"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// The room of a rollout is how many new tasks can run beside the old ones at once. A successor usually goes to the node
// of its predecessor, and a batch may have all its slots on one node. So unless each node can hold its tasks twice, the
// room is what the tightest one has left.

// Memory is what a probe of type room has to find out.
type Memory struct {
	Tasks  map[string]int // how many the service has on each node, by node id
	Rivals int            // how many rollouts share the free memory, including this one
}

// Judge returns the result of the probe, given the usage of each node with the service's tasks. Its Value is unset if
// there is room for all. A node that hasn't answered has none.
func (m *Memory) Judge(usage map[string]*api.NodeUsage) *api.Sample {
	largest := uint64(1)
	for _, u := range usage {
		for _, t := range u.GetTasks() {
			largest = max(largest, t.Memory)
		}
	}
	room := tightestRoom(m.Tasks, func(node string) int {
		u := usage[node]
		free := u.GetMemoryTotal() - min(u.GetMemoryUsed(), u.GetMemoryTotal())
		// The other half is for tasks that need more while they start, and for the batch that is still stopping.
		return int(free / 2 / uint64(m.Rivals) / largest)
	})
	sample := &api.Sample{Ok: true}
	if room < math.MaxInt {
		sample.Value = new(float64(room))
	}
	return sample
}

// tightestRoom returns the least room of the nodes that can't hold their tasks twice, or math.MaxInt.
func tightestRoom(tasks map[string]int, roomOn func(node string) int) int {
	least := math.MaxInt
	for node, count := range tasks {
		if room := roomOn(node); room < count {
			least = min(least, room)
		}
	}
	return least
}

// findRoom ends an op with the rollout's room in Replicas, once the nodes have reported their memory.
func (s *step) findRoom(op *api.Op) {
	if s.needsTurns() {
		s.passOpenOp(op, "")
		return
	}
	memory := &Memory{Tasks: s.view.LiveByNode(s.svc.Id), Rivals: s.countRivals()}
	maps.DeleteFunc(memory.Tasks, func(node string, _ int) bool { return s.view.Node(node).GetStatus() != api.NodeUp })
	room := s.declaredRoom(memory)
	if room > 1 && s.isObserved() {
		request := ProbeOf{Probe: &api.Probe{Type: api.ProbeRoom}, Service: s.svc.Id, Memory: memory}
		sample := s.world.Prober.Probe(s.opKey(op), request)
		if sample == nil {
			return
		}
		if sample.Value != nil {
			room = min(room, int(*sample.Value))
		}
	}
	op.Replicas = int32(max(room, 1)) // without any room, the scheduler has the old task stop first
	s.passOpenOp(op, counted(int(op.Replicas), "task"))
}

// MaxExtraTasks returns how many tasks may run beside the slots of a rollout, which may be nil, or math.MaxInt. A
// strategy that has measured its room goes on while replaced tasks stop, and those get as much room again.
func MaxExtraTasks(r *api.Rollout) int {
	if r.GetOutcome() != "" || r.GetPhase() != api.PhaseForward || IsRevert(r) {
		return math.MaxInt
	}
	batch := Room(r)
	if batch == 0 {
		return math.MaxInt
	}
	// The engine replaces all slots that were added meanwhile at once, and keeps their old tasks while it waits.
	if r.Journal[len(r.Journal)-1].Engine {
		return math.MaxInt
	}
	for _, op := range r.Journal {
		if op.Kind == api.OpReplace {
			batch = max(batch, len(op.Slots)) // parallelism may ask for more
		}
	}
	return 2 * batch
}

// Room returns how many new tasks a rollout has found room for, or 0 if it hasn't measured that.
func Room(r *api.Rollout) int {
	i := slices.IndexFunc(r.Journal, func(op *api.Op) bool { return op.Kind == api.OpRoom })
	if i < 0 {
		return 0
	}
	return int(r.Journal[i].Replicas)
}

// needsTurns reports whether the slots have to be updated and monitored one after another.
func (s *step) needsTurns() bool {
	if len(s.svc.Roles) > 0 || spec.HasData(s.rollout.To.GetTask()) || s.hasUpdatedSlot() {
		return true
	}
	return slices.ContainsFunc(s.view.TasksOf(s.svc.Id), func(t *api.Task) bool {
		return state.Wanted(t) && s.view.HoldsData(t)
	})
}

// countRivals returns how many services of the release are being updated now, at least 1.
func (s *step) countRivals() int {
	isBegun := func(step *api.ReleaseStep) bool {
		return step.State == api.StepBegun && step.Action == api.ActionRollout
	}
	return max(len(filter(s.view.Release(s.svc.Stack, s.rollout.Release).GetSteps(), isBegun)), 1)
}

// declaredRoom returns the room that the policy, the reservations and the networks leave.
func (s *step) declaredRoom(m *Memory) int {
	if s.rollout.Policy.GetOrder() == api.OrderStopFirst || s.svc.Spec.AtMostOne {
		return 1
	}
	room, _ := s.maxSurge() // it was validated
	room = min(room, len(s.regularSlots()))
	for _, network := range s.view.AttachedTo(s.svc.Id, s.target()) {
		room = min(room, s.view.FreeAddresses(network, room*m.Rivals)/m.Rivals)
	}
	return min(room, tightestRoom(m.Tasks, func(node string) int { return s.unreservedRoom(node, m) }))
}

// unreservedRoom returns how many more tasks of the new version the scheduler would place on a node.
func (s *step) unreservedRoom(node string, m *Memory) int {
	room := math.MaxInt
	if limit := int(s.svc.Spec.GetPlacement().GetMaxPerNode()); limit > 0 {
		room = limit - m.Tasks[node]
	}
	cpus, memory := spec.Reserved(s.svc.Spec.Task)
	if cpus == 0 && memory == 0 {
		return room
	}
	facts := s.view.Node(node).GetFacts()
	freeCPUs, freeMemory := facts.GetCpusMilli(), facts.GetMemory()
	for _, t := range filter(s.view.TasksOn(node), state.Live) {
		usedCPUs, usedMemory := spec.Reserved(s.view.Version(t.ServiceId, t.Version).GetTask())
		freeCPUs -= usedCPUs
		freeMemory -= usedMemory
	}
	if cpus > 0 {
		room = min(room, int(freeCPUs/cpus)/m.Rivals)
	}
	if memory > 0 {
		room = min(room, int(freeMemory/memory)/m.Rivals)
	}
	return room
}
