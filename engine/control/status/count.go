package status

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A status is made in two steps: this file counts the slots, and judge.go derives the state from the counts. Want,
// Ready and Updated count regular slots, whereas Running and live count tasks, also those of surges. So while the only
// replica of web has both an old and a new task that serve, Ready is 1, Running is 2, and no slot is settled.

// tally is what the slots of a service add up to, apart from the numbers in ServiceStatus. Each text is a reason to
// show, and is empty if it doesn't apply.
type tally struct {
	live      int  // tasks that haven't ended
	settled   int  // slots whose only live task is ready and up to date
	completed int  // slots whose task has exited with code 0 and isn't restarted
	excess    int  // slots that only autoscale wants, and that have no room
	faulty    bool // a task is missing because a node or runtime is down, or because the one before it has failed

	noRoom       string // why the excess slots have no room
	gaveUp       string // a slot isn't restarted any more
	blocked      string // a task that may still run keeps others from starting
	awaitsAnchor string // the service that a global one is near has no task yet
	handOver     string // an old task has yet to stop
	failing      string // a slot is in a crash loop, or has waited past its deadline
	failingSince *timestamppb.Timestamp

	restarting *api.ServiceProblem // a slot serves, but keeps failing

	servedByTwin map[string]bool // ids of the regular slots in whose place an adopted twin serves
}

type slotWithTasks struct {
	slot  *api.Slot
	tasks []*api.Task // oldest first
}

// count sums up the slots of the service.
func (s *summary) count() {
	slots := s.slotsInOrder()
	// countSlot needs both Want and servedByTwin. For most notes the first slot wins, which is why the slots are in
	// order.
	s.countWanted(slots)
	s.servedByTwin = s.findServedByTwin(slots)
	for _, each := range slots {
		s.countSlot(each.slot, each.tasks)
	}
}

// slotsInOrder returns the slots in the order of state.SortSlots, "2" before "10". The view has them in alphabetical
// order, so it is enough to group them by the length of their keys.
func (s *summary) slotsInOrder() (slots []slotWithTasks) {
	byLength := map[int][]slotWithTasks{}
	for slot, tasks := range s.view.SlotTasks(s.svc.Id) {
		byLength[len(slot.Key)] = append(byLength[len(slot.Key)], slotWithTasks{slot, tasks})
	}
	for _, length := range slices.Sorted(maps.Keys(byLength)) {
		slots = append(slots, byLength[length]...)
	}
	return slots
}

// countWanted sets how many tasks the service should have.
func (s *summary) countWanted(slots []slotWithTasks) {
	switch s.svc.Spec.Mode {
	case api.ModeReplicated:
		s.Want = state.Replicas(s.svc)
	case api.ModeJob:
		s.Want = max(s.svc.Spec.Job.GetCompletions(), 1)
	case api.ModeGlobal:
		// Neither number is enough alone: a paused node keeps its slot, and a new node has none yet.
		var regular int32
		for _, each := range slots {
			if state.Declared(each.slot) && !s.isLeftOver(each.slot) {
				regular++
			}
		}
		hosts, wait := s.anchorHosts()
		s.Want = max(regular, s.countFittingNodes(hosts))
		s.awaitsAnchor = wait
	}
}

// isLeftOver reports whether a slot doesn't fit the service's mode, or a global service's constraints. It stays
// declared until the control loop has seen the release, but must not count for that release.
func (s *summary) isLeftOver(slot *api.Slot) bool {
	if s.svc.Spec.Mode != api.ModeGlobal {
		// SlotNode is the key without a twin's "+". If that is no number, the slot is from when the service was global.
		_, err := strconv.Atoi(state.SlotNode(slot))
		return err != nil
	}
	n := s.view.NodeNamed(state.SlotNode(slot))
	return n == nil || !spec.Fits(s.svc.Spec, n)
}

// anchorHosts returns the nodes with tasks of the service that a global one is near, or nil if there is no such
// service. waits is set if that service wants tasks, but has none yet.
func (s *summary) anchorHosts() (hosts map[string]bool, waits string) {
	name := s.svc.Spec.GetPlacement().GetNear()
	if name == "" {
		return nil, ""
	}
	id := spec.ServiceID(s.svc.Stack, name)
	hosts = reconcile.Hosts(s.view, id)
	if other := s.view.Service(id); len(hosts) == 0 && state.Replicas(other) > 0 && !other.Removed {
		waits = fmt.Sprintf("waiting until %s has a task", name)
	}
	return hosts, waits
}

// countFittingNodes returns how many nodes are to have a task of a global service, also before it has a slot
// there. hosts are the nodes to choose from; nil: all.
func (s *summary) countFittingNodes(hosts map[string]bool) int32 {
	n := int32(0)
	for _, node := range s.view.Nodes() {
		isCandidate := hosts == nil || hosts[node.Id]
		// CanRun checks the constraints, like Fits, and also that the service has an image for the node's platform.
		if isCandidate && node.Availability == api.NodeActive && spec.CanRun(s.svc.Spec, node) {
			n++
		}
	}
	return n
}

// findServedByTwin returns the ids of the slots whose twins stand in for them. Clients notice nothing while the task of
// such a slot is replaced, so it counts as ready.
func (s *summary) findServedByTwin(slots []slotWithTasks) map[string]bool {
	served := map[string]bool{}
	for _, each := range slots {
		if state.SlotRoleOf(each.slot) == state.SlotStandingIn && slices.ContainsFunc(each.tasks, s.isKnownToServe) {
			regular, _ := state.TwinOf(each.slot.Id)
			served[regular] = true
		}
	}
	return served
}

// countSlot adds one slot to the sums.
func (s *summary) countSlot(slot *api.Slot, tasks []*api.Task) {
	isRegular := state.SlotRoleOf(slot) == state.SlotRegular
	latest := state.Latest(tasks)
	// Only autoscale wants this slot, and it has never had room. It gets a warning, but must not keep the service from
	// converging, so its task isn't counted.
	if isRegular && s.view.IsExcess(s.svc, tasks) {
		s.excess++
		s.noRoom = phrase.Reason(latest.Wait)
		return
	}
	found := s.countTasks(slot, tasks)
	s.live += found.live
	s.noteLastFailure(tasks)
	s.noteRestarts(slot, tasks)
	if isRegular && (found.ready || s.servedByTwin[slot.Id]) {
		s.Ready++
	}
	if isRegular && found.updated {
		s.Updated++
	}
	switch {
	case found.live == 0:
		s.noteEnded(slot, tasks) // this counts a slot that has completed as ready
	case found.live == 1 && found.updated:
		s.settled++ // also if it isn't regular: judge then finds that there are too many
	case isRegular && state.IsScaledAway(latest): // the count has risen again while the task drains
		s.noteOldTask(latest)
	case found.updated: // the new task is ready, and an older one is still there
		for _, t := range tasks {
			if t.Version != slot.Version && state.Live(t) {
				s.noteOldTask(t)
			}
		}
	}
}

// slotCount is what the tasks of one slot add up to.
type slotCount struct {
	live    int
	ready   bool // a task serves
	updated bool // a task of the service's version serves
}

// countTasks counts the live tasks of a slot, and notes what is wrong with them.
func (s *summary) countTasks(slot *api.Slot, tasks []*api.Task) slotCount {
	var found slotCount
	for _, t := range tasks {
		if !state.Live(t) {
			continue
		}
		// A task that was scaled away and only finishes its requests doesn't count, unless an operator has turned the
		// service off and is waiting for its end.
		if state.IsLingering(t) && !state.IsTurnedOff(s.view, s.svc) {
			s.Finishing = append(s.Finishing, t.Id)
			continue
		}
		// The move of a volume prepares a successor early. The slot isn't disturbed until its own task has to stop.
		// Latest returns that task, as it skips standbys.
		if state.IsStandby(t) && state.Wanted(state.Latest(tasks)) {
			continue
		}
		found.live++
		if s.isKnownToRun(t) {
			s.Running++
		}
		if s.isKnownToServe(t) && !s.isLeftOver(slot) {
			found.ready = true
			if t.Version == slot.Version && slot.Version == s.svc.Version {
				found.updated = true
			}
		}
		s.noteFault(t)
		s.noteReason(t)
		s.noteFailing(slot, t, tasks)
	}
	return found
}

// isKnownToRun reports whether a task has started, and its node can still observe it.
func (s *summary) isKnownToRun(t *api.Task) bool {
	st := t.Status.GetState()
	runs := st >= api.TaskState_TASK_STATE_STARTING && st <= api.TaskState_TASK_STATE_RUNNING
	return runs && !isUnknown(t, s.node(t.NodeId))
}

func (s *summary) isKnownToServe(t *api.Task) bool {
	return isReady(t) && !isUnknown(t, s.node(t.NodeId))
}

// isReady reports whether a task makes its slot ready. For operators, it does so until it has drained.
func isReady(t *api.Task) bool { return state.ServingLevelOf(t, nil) >= state.ServingUntilDrained }
