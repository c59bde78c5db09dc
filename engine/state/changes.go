package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// changes applies a batch of the control loop. Changes of rows that an operator's command has
// removed meanwhile are skipped: the control loop sees that in its next pass.
func (w *writer) changes(c *api.Changes) error {
	if c == nil {
		return refuse(Invalid, "there are no changes")
	}
	if c.Volumes != nil {
		if err := w.changeVolumes(c.Volumes); err != nil {
			return err
		}
	}
	if c.Backups != nil {
		if err := w.changeBackups(c.Backups); err != nil {
			return err
		}
	}
	w.txn.Grow(len(c.PutSlots) + 2*len(c.Create) + len(c.Change) + len(c.DeleteTasks) + len(c.DeleteSlots))
	for _, s := range c.PutSlots {
		if s.GetId() != "" && w.Service(s.ServiceId) != nil {
			w.put(slotTable, s)
		}
	}
	for _, r := range c.Rollouts {
		w.advance(r)
	}
	for _, t := range c.Create {
		w.create(t)
	}
	for _, ch := range c.Change {
		w.changeTask(ch)
	}
	for _, s := range c.Services {
		w.changeService(s)
	}
	for _, r := range c.Releases {
		w.changeRelease(r)
	}
	for _, id := range c.DeleteTasks {
		if t := w.Task(id); t != nil {
			w.delete(taskTable, t)
			w.forgetConsole(t)
		}
	}
	for _, id := range c.DeleteSlots {
		if s := w.Slot(id); s != nil {
			w.delete(slotTable, s)
		}
	}
	for _, id := range c.DeleteServices {
		w.deleteService(id)
	}
	for _, name := range c.DeleteStacks {
		w.deleteStack(name)
	}
	return nil
}

func (w *writer) changeService(c *api.ServiceChange) {
	old := w.Service(c.GetId())
	if old == nil || c.Run == nil {
		return
	}
	svc := shallowService(old)
	switch {
	case w.set < keepsRuns:
		svc.Run = c.Run
	case !follows(old.Run, c.Run):
		return // an operator has started or cancelled a run meanwhile
	default:
		setRun(svc, c.Run)
	}
	w.put(serviceTable, svc)
}

func (w *writer) create(t *api.Task) {
	slot := w.Slot(t.GetSlotId())
	if slot == nil || t.Id != TaskID(slot.Id, slot.Attempts+1) || w.comesTooLate(t) {
		return
	}
	slot = proto.CloneOf(slot)
	slot.Attempts++
	w.strings.row(slot)
	w.put(slotTable, slot)
	t = shallow(t)
	w.strings.row(t)
	t.SlotId = slot.Id
	if n := w.Node(t.NodeId); n != nil {
		t.NodeId = n.Id // an entry rarely has a node twice
	}
	t.CreatedAt = w.now
	t.Revision, _ = w.Revision(w.Service(t.ServiceId), t.Version)
	if !t.Hold && !w.mayStart(t) {
		t.NodeId, t.Generations = "", nil // the control loop places it again
		t.Status = &api.TaskStatus{TaskId: t.Id, State: api.TaskState_TASK_STATE_PENDING, StateSince: w.now}
	}
	if full := w.attach(t); full != nil {
		t.NodeId, t.Wait = "", &api.Wait{Since: w.now}
		t.Wait.Reason, t.Wait.ReasonPhrase = w.stored(full)
		t.Status = &api.TaskStatus{TaskId: t.Id, State: api.TaskState_TASK_STATE_PENDING, StateSince: w.now}
	}
	w.noteAbandoned(t)
	w.putTask(nil, t)
}

// repeatsMoves is the command set since which a task can be asked to move again after a move has failed.
const repeatsMoves = 11

// countsCut is the command set since which a task records what was in flight when its time to drain ended.
const countsCut = 11

func (w *writer) changeTask(c *api.TaskChange) {
	old := w.Task(c.GetId())
	if old == nil {
		return
	}
	t := shallow(old)
	if c.NodeId != "" && t.NodeId == "" && w.mayPlace(t, c) && w.attach(t) == nil {
		t.NodeId, t.Wait, t.Generations = c.NodeId, nil, c.Generations
		t.Status = &api.TaskStatus{TaskId: t.Id, State: api.TaskState_TASK_STATE_ASSIGNED, StateSince: w.now}
		w.noteAbandoned(t)
	}
	if c.Desired > t.Desired {
		t.Desired, t.StopSince = c.Desired, w.now
		t.StopReason, t.StopReasonPhrase = c.StopReason, c.StopReasonPhrase
		if t.NodeId == "" { // nothing to stop
			t.Status = &api.TaskStatus{
				TaskId: t.Id, State: api.TaskState_TASK_STATE_STOPPED, StateSince: w.now,
				Message: c.StopReason, MessagePhrase: c.StopReasonPhrase,
			}
		}
	}
	if c.Revision != nil {
		t.Revision = c.Revision
	}
	if c.Move != "" || c.MovePhrase != nil {
		t.Move, t.MovePhrase = c.Move, c.MovePhrase
		if w.set >= repeatsMoves {
			t.MoveAttempt = w.Slot(t.SlotId).GetAttempts()
		}
	}
	switch {
	case c.ClearHold && !w.mayStart(t):
	case c.ClearHold:
		t.Hold, t.HoldWhy, t.HoldWhyPhrase = false, "", nil
	case (c.Hold != "" || c.HoldPhrase != nil) && t.Status.GetState() < api.TaskState_TASK_STATE_STARTING:
		t.Hold, t.HoldWhy, t.HoldWhyPhrase = true, c.Hold, c.HoldPhrase
	}
	if c.Unreachable != c.Reachable {
		t.Unreachable = c.Unreachable
	}
	if c.Drained && t.Desired == api.TaskDesired_TASK_DESIRED_STOP {
		if !t.Drained && w.set >= countsCut {
			t.Cut = c.Cut
		}
		t.Drained, t.Wait = true, nil
	}
	switch {
	case c.ClearWait:
		t.Wait = nil
	case c.Wait != nil:
		t.Wait = c.Wait
	}
	if t.Desired != old.Desired {
		w.drain(t)
	}
	if c.Lost && Live(t) {
		was := t.Status
		t.Status = &api.TaskStatus{
			TaskId: t.Id, State: api.TaskState_TASK_STATE_LOST, StateSince: w.now,
			Message: c.StopReason, MessagePhrase: c.StopReasonPhrase,
			RuntimeId: was.GetRuntimeId(), Address: was.GetAddress(), StartedAt: was.GetStartedAt(),
		}
		t.Wait = nil
	}
	w.putTask(old, t)
}

func (w *writer) deleteService(id string) {
	svc := w.Service(id)
	if svc == nil || !svc.Removed || len(w.TasksOf(id))+len(w.ConsolesOf(id)) > 0 {
		return
	}
	for _, s := range w.SlotsOf(id) {
		w.delete(slotTable, s)
	}
	for _, r := range w.RolloutsOf(id) {
		w.delete(rolloutTable, r)
	}
	for _, v := range w.versionsOf(id) {
		w.delete(versionTable, v)
	}
	w.delete(serviceTable, svc)
}

func (w *writer) deleteStack(name string) {
	st := w.Stack(name)
	if st == nil || !st.Removed || len(w.ServicesOf(name)) > 0 {
		return
	}
	w.trashPreviewVolumes(st)
	w.releaseVolumes(name)
	for _, r := range w.Releases(name) {
		w.markSecretsOfVolumes(r)
		w.delete(releaseTable, r)
	}
	w.deleteRemains(name)
	w.settleSecrets(name)
	if st.ExpiresAt != nil {
		w.setOwnSecretDeadlines(name, w.ownSecretDeadline())
	}
	for _, n := range w.NetworksOf(name) {
		w.delete(networkTable, n)
	}
	w.declareWebhooks(name, nil)
	w.delete(stackTable, st)
	w.forgetBundles()
}
