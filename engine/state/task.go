package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// How the control loop creates and changes tasks, and how agents report on them.
//
// The control loop plans on a view that may be outdated by the time its entry is applied. So whatever would let a task
// start is checked again here (mayStart), and is skipped without an error if it no longer fits. The loop's next pass
// sees the result. A held task needs no such check until its hold is cleared, because its node only prepares it.
//
// A task gets its Generations with its node. They say which copy of each of its volumes it mounts there.

// repeatsMoves is the command set since which a task can be asked to move again after a move has failed.
const repeatsMoves = 11

// countsCut is the command set since which a task records what was in flight when its time to drain ended.
const countsCut = 11

// createTask stores a task as the next attempt of its slot, unless it was planned for an earlier state.
func (w *writer) createTask(t *api.Task) {
	slot := w.Slot(t.GetSlotId())
	if slot == nil || t.Id != TaskID(slot.Id, slot.Attempts+1) {
		return
	}
	if w.isOutdatedByOperation(t) {
		return
	}
	slot = proto.CloneOf(slot)
	slot.Attempts++
	w.strings.row(slot) // only saves memory, like shareStrings
	w.put(slotTable, slot)

	t = shallowTask(t)
	w.shareStrings(t, slot)
	t.CreatedAt = w.now
	t.Revision, _ = w.Revision(w.Service(t.ServiceId), t.Version) // whether or not it is proven
	if !t.Hold && !w.mayStart(t) {
		// For example, its volume has moved to another node since the task was planned.
		t.NodeId, t.Generations = "", nil // the control loop places it again
		t.Status = w.newStatus(t, api.TaskState_TASK_STATE_PENDING)
	}
	if networkFull := w.allocateTaskAddresses(t); networkFull != nil {
		// The task waits for an address. If it failed instead, each failure would cause the next attempt. Its
		// Generations can stay, because assignNode replaces them.
		t.NodeId = ""
		t.Wait = &api.Wait{Since: w.now}
		t.Wait.Reason, t.Wait.ReasonPhrase = w.textOrPhrase(networkFull)
		t.Status = w.newStatus(t, api.TaskState_TASK_STATE_PENDING)
	}
	w.addEmptyStartNote(t)
	w.putTask(nil, t)
}

// shareStrings saves memory by replacing the strings of a new task with equal ones that other rows already hold.
func (w *writer) shareStrings(t *api.Task, slot *api.Slot) {
	w.strings.row(t)
	t.SlotId = slot.Id
	if n := w.Node(t.NodeId); n != nil {
		t.NodeId = n.Id // the interner only knows this entry, which rarely has a node twice
	}
}

// newStatus returns the status of a task that enters a state now.
func (w *writer) newStatus(t *api.Task, state api.TaskState) *api.TaskStatus {
	return &api.TaskStatus{TaskId: t.Id, State: state, StateSince: w.now}
}

// changeTask applies the parts of a change that are set, and skips those that no longer fit the task.
//
// One change may have several parts. The node comes first, because both a stop and the release of a hold depend on it.
// Draining starts after Unreachable and Drained are set, because such a task has nothing to drain. A loss comes last,
// and replaces any status and wait.
func (w *writer) changeTask(c *api.TaskChange) {
	old := w.Task(c.GetId())
	if old == nil {
		return
	}
	t := shallowTask(old)
	if c.NodeId != "" && t.NodeId == "" {
		w.assignNode(t, c)
	}
	stops := c.Desired > t.Desired // the desired state only advances, from running to stopped
	if stops {
		w.requestStop(t, c)
	}
	if c.Revision != nil {
		t.Revision = c.Revision
	}
	if c.Move != "" || c.MovePhrase != nil { // the reason why it should run on another node
		t.Move, t.MovePhrase = c.Move, c.MovePhrase
		if w.set >= repeatsMoves {
			// Only the slot's later attempts belong to this move, so an earlier failure doesn't end it.
			t.MoveAttempt = w.Slot(t.SlotId).GetAttempts()
		}
	}
	w.changeHold(t, c)
	if c.Unreachable != c.Reachable { // exactly one of them is set
		t.Unreachable = c.Unreachable
	}
	if c.Drained && t.Desired == api.TaskDesired_TASK_DESIRED_STOP {
		if !t.Drained && w.set >= countsCut {
			t.Cut = c.Cut // how many connections or requests were still in flight
		}
		t.Drained, t.Wait = true, nil
	}
	if c.ClearWait {
		t.Wait = nil
	} else if c.Wait != nil {
		t.Wait = c.Wait
	}
	if stops {
		w.startDraining(t) // its wait replaces the one above
	}
	if c.Lost && Live(t) {
		w.markLost(t, c)
	}
	w.putTask(old, t)
}

// assignNode gives a task the node of a change, and its addresses. If that isn't possible, the task stays pending.
func (w *writer) assignNode(t *api.Task, c *api.TaskChange) {
	if !w.mayPlace(t, c) {
		return
	}
	if networkFull := w.allocateTaskAddresses(t); networkFull != nil {
		return // the control loop also checks for full networks (WhyNoAddress), and sets the wait
	}
	t.NodeId, t.Generations = c.NodeId, c.Generations
	t.Wait = nil
	t.Status = w.newStatus(t, api.TaskState_TASK_STATE_ASSIGNED)
	w.addEmptyStartNote(t)
}

func (w *writer) requestStop(t *api.Task, c *api.TaskChange) {
	t.Desired, t.StopSince = c.Desired, w.now
	t.StopReason, t.StopReasonPhrase = c.StopReason, c.StopReasonPhrase
	if t.NodeId == "" { // no agent has the task, so none would report its end
		t.Status = w.newStatus(t, api.TaskState_TASK_STATE_STOPPED)
		t.Status.Message, t.Status.MessagePhrase = c.StopReason, c.StopReasonPhrase
	}
}

// changeHold releases a held task if it may start, or holds one that hasn't started yet.
func (w *writer) changeHold(t *api.Task, c *api.TaskChange) {
	if c.ClearHold {
		if w.mayStart(t) {
			t.Hold = false
			t.HoldWhy, t.HoldWhyPhrase = "", nil
		}
		return
	}
	if setsHold(c) && t.Status.GetState() < api.TaskState_TASK_STATE_STARTING {
		t.Hold = true
		t.HoldWhy, t.HoldWhyPhrase = c.Hold, c.HoldPhrase
	}
}

func setsHold(c *api.TaskChange) bool { return c.Hold != "" || c.HoldPhrase != nil }

// markLost ends a task without a report from its agent.
func (w *writer) markLost(t *api.Task, c *api.TaskChange) {
	last := t.Status
	t.Status = &api.TaskStatus{
		TaskId: t.Id, State: api.TaskState_TASK_STATE_LOST, StateSince: w.now,
		Message: c.StopReason, MessagePhrase: c.StopReasonPhrase,
		RuntimeId: last.GetRuntimeId(), Address: last.GetAddress(), StartedAt: last.GetStartedAt(),
	}
	t.Wait = nil
}

func (w *writer) applyReports(all []*api.ReportStatus) {
	n := 0
	for _, r := range all {
		n += len(r.GetStatuses())
	}
	w.txn.Grow(n)
	for _, r := range all {
		w.applyReport(r)
	}
}

// applyReport applies the statuses that an agent reports of its own tasks. States only advance.
func (w *writer) applyReport(r *api.ReportStatus) {
	for _, s := range r.GetStatuses() {
		old := w.Task(s.TaskId)
		if !Live(old) || old.NodeId != r.NodeId || s.State < old.Status.GetState() {
			continue
		}
		t := shallowTask(old)
		t.Status = s
		t.RoleSince = w.roleSince(old, s)
		startedEmpty := t.Note != "" || t.NotePhrase != nil
		if startedEmpty && s.Ready {
			w.clearAbandoned(t.SlotId)
		}
		if s.State > old.Status.GetState() { // it has made progress, so what it waited for is over
			t.Wait = nil
		}
		w.putTask(old, t)
	}
}
