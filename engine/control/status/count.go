package status

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A status is made in two steps: this file counts the slots, and judge.go derives the state from the counts. Want,
// Ready and Updated count regular slots, whereas Running counts tasks, also in surges. So while the only
// replica of web has both an old and a new task that serve, Ready is 1, Running is 2, and no slot is up to date.

// tally is what the slots of a service add up to, apart from the numbers in ServiceStatus.
type tally struct {
	liveTasks            int
	upToDateSlots        int  // their only live task is ready, and has the service's version
	hasUpToDateSurplus   bool // one of those isn't regular
	completedSlots       int  // their task has exited with code 0 and isn't restarted
	slotsWithoutRoom     int  // only autoscale wants them, and they have never had room
	hasTaskOrNodeFailure bool // a task is missing for such a reason, and not merely because it is new

	// Each of these is empty if it doesn't apply:
	whyNoRoom        string
	whyNotRestarted  string // the restart policy allows a slot no further task
	whyFailing       string // a slot is in a crash loop, or has waited past its deadline
	failingSince     *timestamppb.Timestamp
	waitForLostTask  string // a task that must not run twice may still run on a node that is down
	waitForOldTask   string
	frequentRestarts *api.ServiceProblem
}

type slotWithTasks struct {
	slot  *api.Slot
	tasks []*api.Task // oldest first
}

// count sums up the slots of the service. If several have a reason to show, the first slot's usually wins.
func (s *summary) count() {
	slots := s.slotsInOrder()
	s.Want = s.countWanted(slots)
	servedByTwin := s.findServedByTwin(slots)
	for _, each := range slots {
		if s.leftOut[each.slot.Id] != nil && !s.isFromEarlierPlacement(each.slot) {
			s.Want--
			continue
		}
		s.countSlot(each.slot, each.tasks, servedByTwin[each.slot.Id])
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
func (s *summary) countSlot(slot *api.Slot, tasks []*api.Task, isServedByTwin bool) {
	isRegular := state.SlotRoleOf(slot) == state.SlotRegular
	latest := state.Latest(tasks)
	// Only autoscale wants this slot, and it has never had room. It gets a warning, but must not keep the service from
	// converging, so its task isn't counted.
	if isRegular && s.view.IsExcess(s.svc, tasks) {
		s.tally.slotsWithoutRoom++
		s.tally.whyNoRoom = phrase.Reason(latest.Wait)
		return
	}
	found := s.countTasks(slot, tasks)
	s.tally.liveTasks += found.live
	s.noteLastFailure(tasks)
	s.noteRestarts(slot, tasks)
	hasCompleted := found.live == 0 && s.hasCompleted(slot, latest)
	serves := isRegular && (found.ready || isServedByTwin)
	// A slot that has completed, such as a seed script's, isn't missing. A job's completions are left to judgeJob.
	needsNoTask := hasCompleted && s.Mode != api.ModeJob && !isServedByTwin
	if serves || needsNoTask {
		s.Ready++
	}
	if isRegular && found.updated {
		s.Updated++
	}
	switch {
	case hasCompleted:
		s.tally.completedSlots++
	case found.live == 0:
		s.tally.whyNotRestarted = cmp.Or(s.tally.whyNotRestarted, WhyNotRestarted(s.svc, slot, tasks))
	case found.live == 1 && found.updated:
		s.tally.upToDateSlots++ // also if it isn't regular: judge then finds that there are too many
		s.tally.hasUpToDateSurplus = s.tally.hasUpToDateSurplus || !isRegular
	case isRegular && state.IsScaledAway(latest): // the count has risen again while the task drains
		s.noteOldTask(latest)
	case s.Mode == api.ModeGlobal && !found.updated:
		s.noteOutdatedTask(WaitingOutdatedTask(slot, tasks))
	case found.updated: // the new task is ready, and an older one is still there
		for _, t := range tasks {
			if t.Version != slot.Version && state.Live(t) {
				s.noteOldTask(t)
			}
		}
	}
}

// hasCompleted reports whether the latest task of a slot, which may be nil, has exited with code 0 and is its last.
func (s *summary) hasCompleted(slot *api.Slot, latest *api.Task) bool {
	if latest.GetStatus().GetState() != api.TaskState_TASK_STATE_COMPLETE {
		return false
	}
	if s.Mode == api.ModeJob {
		return latest.Run == s.svc.Run.GetNumber()
	}
	restart := s.svc.Spec.Restart.GetCondition()
	return latest.Version == slot.Version && (restart == api.RestartNone || restart == api.RestartOnFailure)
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
		s.noteStop(t)
		if s.isKnownToRun(t) {
			s.Running++
		}
		if s.isKnownToServe(t) && !s.isFromEarlierPlacement(slot) {
			found.ready = true
			if t.Version == slot.Version && slot.Version == s.svc.Version {
				found.updated = true
			}
		}
		s.noteTaskOrNodeFailure(t)
		s.noteReason(t)
		s.noteFailing(slot, t, tasks)
	}
	return found
}

// isKnownToRun reports whether a task has started, and its node can still observe it.
func (s *summary) isKnownToRun(t *api.Task) bool {
	st := t.Status.GetState()
	runs := st >= api.TaskState_TASK_STATE_STARTING && st <= api.TaskState_TASK_STATE_RUNNING
	return runs && !hasStaleStatus(t, s.node(t.NodeId))
}

func (s *summary) isKnownToServe(t *api.Task) bool { return IsKnownToServe(t, s.node(t.NodeId)) }

// countServingSurge returns how many slots of a surge serve.
func (s *summary) countServingSurge() (n int32) {
	for slot, tasks := range s.view.SlotTasks(s.svc.Id) {
		if state.SlotRoleOf(slot).InSurge() && slices.ContainsFunc(tasks, s.isKnownToServe) {
			n++
		}
	}
	return n
}
