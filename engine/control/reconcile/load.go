package reconcile

import (
	"iter"
	"strconv"

	"orch/engine/api"
	"orch/engine/state"
)

// Most slots of a service are quiet: their newest task is the only live one, and stays as it is. It needn't be ready.
// A plan only counts them. Those whose task is in rotation needn't even be read again until they change.
//
// All other slots are busy, and are loaded into the working set. A Focus lists the slots that have to be read at all:
// focus comes from the previous plan, and next is built for the following plan. For example, web has 100 slots, and the
// task of web.7 has failed. The plan reads and loads only web.7, and counts 99 quiet slots.

// quietSlots counts the slots that a plan leaves out.
type quietSlots struct {
	count         int
	outOfRotation int // how many of them have a task that isn't in rotation
	starting      int // how many of those tasks aren't even ready

	// growsFrom is set if a replicated service needs more slots, and those that it has, quiet or busy, are numbered
	// 1 to growsFrom.
	growsFrom int

	byNode    bool        // the service is global, and only planned for on busyNodes
	busyNodes []*api.Node // the nodes that have a busy slot, or lack a slot
}

func (s *service) loadAll() {
	for slot, tasks := range s.view.SlotTasks(s.svc.Id) {
		s.load(slot, tasks)
	}
}

func (s *service) load(slot *api.Slot, tasks []*api.Task) {
	s.slot[slot.Id] = slot
	s.tasks[slot.Id] = tasks
	s.slotIDs = append(s.slotIDs, slot.Id)
	s.Tasks = append(s.Tasks, tasks...)
	for _, t := range tasks {
		if state.ShouldMove(t) && state.Live(t) {
			s.hasTaskToRebalance = true
		}
		if t.Wait != nil && t.NodeId != "" && state.Wanted(t) {
			s.waiting = append(s.waiting, t) // for clearStaleWaits
		}
	}
}

// loadBusy loads the slots that aren't quiet. It loads none, and returns false, if the plan needs all slots: the
// service is a job, is stopping, is `near` another service, or has to choose which numbers to add or remove.
func (s *service) loadBusy(focus *Focus) bool {
	if s.isJob() || s.isShuttingDown() || s.svc.Spec.GetPlacement().GetNear() != "" {
		return false
	}
	r := s.view.Rollout(s.svc.RolloutId)
	next := &Focus{svc: s.svc, rollout: r, size: int(state.Replicas(s.svc))}
	// A focus is valid while the rows of the service and its rollout are unchanged, and the slots that it leaves out
	// are still in rotation. For the latter, it keeps the newest epoch of their tasks, which must not exceed the one
	// that all nodes that are up have applied (s.followed.Applied).
	if focus.holds(s.svc, r, s.followed) {
		// The slots that stay unread are left out of next too, so their epoch carries over.
		next.epoch = focus.epoch
	} else {
		focus = nil
	}
	if s.isGlobal() {
		s.loadBusyNodes(focus, next)
	} else if !s.loadBusyReplicas(focus, next) {
		// The caller is going to load all slots, so the counts of the scan are dropped.
		s.quiet = quietSlots{}
		return false
	}
	s.Focus = next
	// Once the nodes have taken a ready task into rotation, the bounds may let a busy slot proceed. That changes no
	// row, so AwaitsNodes asks for another plan when the nodes report progress.
	awaitsRotation := s.quiet.outOfRotation > s.quiet.starting
	s.AwaitsNodes = awaitsRotation && len(s.slotIDs) > 0
	return true
}

// loadBusyReplicas loads the busy slots of a replicated service, and adds them to the next focus. focus is nil if all
// slots have to be read. It loads nothing, and returns false, if the plan needs all slots to choose their numbers.
func (s *service) loadBusyReplicas(focus, next *Focus) bool {
	slots := s.view.SlotTasks(s.svc.Id)
	if focus != nil {
		slots = focus.read(s.view)
	}
	scan := s.scanReplicas(slots, next)
	want := int(state.Replicas(s.svc))
	switch {
	case focus != nil:
		// The scan has only seen some slots. But a valid focus comes from a plan that found exactly want replicas. A
		// new count would have invalidated it, and control.Dirty drops it when a replica is added or removed.
		s.quiet.count = want - scan.busyReplicas
	case scan.replicas == want:
		s.quiet.count = want - scan.busyReplicas
	case scan.replicas < want && scan.isGapless():
		// The new slots simply get the next numbers.
		s.quiet.count = scan.replicas - scan.busyReplicas
		s.quiet.growsFrom = scan.replicas
		next.invalidate() // the next plan may have to add more, so it counts again
	default:
		return false
	}
	for _, busy := range scan.busy {
		s.load(busy.slot, busy.tasks)
	}
	return true
}

type slotWithTasks struct {
	slot  *api.Slot
	tasks []*api.Task
}

// replicaScan is what a plan has found among the slots of a replicated service that it has read.
type replicaScan struct {
	busy         []slotWithTasks
	slots        int // of any role
	replicas     int // the regular slots with a number
	busyReplicas int
	highestKey   string // among the replicas
}

// isGapless reports whether the slots are the replicas 1 to n, and no others. Even an unused slot counts: a new replica
// with its number has to inherit its attempts and its node, so its row has to be loaded (see ensureSlots).
func (scan replicaScan) isGapless() bool {
	return scan.slots == scan.replicas && scan.highestKey == strconv.Itoa(scan.replicas)
}

// scanReplicas separates the busy slots from the quiet ones, and adds those that have to be read again to next. Only a
// regular slot with a number can be quiet. Any other, such as a twin or a slot that is leaving, is busy until it is
// unused.
func (s *service) scanReplicas(slots iter.Seq2[*api.Slot, []*api.Task], next *Focus) replicaScan {
	scan := replicaScan{highestKey: "0"}
	test := s.newQuietTest()
	for slot, tasks := range slots {
		scan.slots++
		if isUnused(slot, tasks) {
			continue
		}
		if isNumbered(slot) {
			scan.replicas++
			if state.CompareSlots(slot.Key, scan.highestKey) > 0 {
				scan.highestKey = slot.Key
			}
			if test.isQuiet(slot, tasks) {
				s.countQuiet(last(tasks), next)
				continue
			}
			scan.busyReplicas++
		}
		scan.busy = append(scan.busy, slotWithTasks{slot, tasks})
		next.Touch(slot.Id)
	}
	return scan
}

// isUnused reports whether only the row of a slot is left.
func isUnused(slot *api.Slot, tasks []*api.Task) bool {
	return len(tasks) == 0 && state.SlotRoleOf(slot).IsRemoved()
}

// countQuiet counts the task of a quiet slot. The slot stays in the next focus until the task is in rotation.
func (s *service) countQuiet(t *api.Task, next *Focus) {
	// The task is in rotation if all nodes have applied the change (the epoch) that added it to the endpoint table.
	if state.Ready(t) && t.Epoch <= s.followed.Applied {
		next.epoch = max(next.epoch, t.Epoch)
		return
	}
	s.quiet.outOfRotation++
	if !state.Ready(t) {
		s.quiet.starting++
	}
	next.Touch(t.SlotId)
}
