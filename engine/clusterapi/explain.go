package clusterapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/reconcile"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/verdict"
)

// maxExplainedSlots is the maximum number of slots of a service that one answer explains.
const maxExplainedSlots = 3

// Explain returns why a service, a slot or a task doesn't run.
func (s *Server) Explain(
	_ context.Context, r *connect.Request[api.ExplainRequest],
) (*connect.Response[api.Explanation], error) {
	v, now := s.Store.View(), time.Now()
	svc, slot, err := findExplained(v, r.Msg.Id)
	if err != nil {
		return nil, err
	}
	out := &api.Explanation{
		Service: svc.Id, Status: verdict.NewJudge(v, now).Service(svc),
		Dependencies: reconcile.Dependencies(v, svc, now),
	}
	out.Advice = adviceFor(v, svc, out, now)
	notes := volumeNotesOf(v, v.VolumesOf(svc.Stack))
	if slot != nil {
		out.Slots = append(out.Slots, explainSlot(v, slot, notes, now))
	} else {
		out.Slots, out.More = explainProblemSlots(v, svc, out.Status, notes, now)
	}
	return connect.NewResponse(out), nil
}

// findExplained returns the service that an id belongs to and, if the id names a slot or a task, that slot.
func findExplained(v state.View, id string) (*api.Service, *api.Slot, error) {
	serviceID := id // such as shop/web
	slot := v.Slot(id)
	if slot != nil { // such as shop/web.1
		serviceID = slot.ServiceId
	}
	if strings.Contains(id, "#") { // a task, such as shop/web.1#3
		t := v.Task(id)
		if t == nil {
			return nil, nil, notFound(v, "task", id)
		}
		serviceID = t.ServiceId
		slot = v.Slot(t.SlotId) // nil for the console of a service without replicas
	}
	svc := v.Service(serviceID)
	if svc == nil {
		return nil, nil, notFound(v, "service", id)
	}
	return svc, slot, nil
}

// adviceFor returns what an operator can do about a service, given its status and dependencies, or "".
func adviceFor(v state.View, svc *api.Service, e *api.Explanation, now time.Time) string {
	if advice := e.Status.NextStart.GetAdvice(); advice != "" {
		return advice
	}
	if advice := control.Advice(v, svc, now); advice != "" {
		return advice
	}
	if !mayAwaitDependencies(e.Status) {
		return ""
	}
	for _, d := range e.Dependencies {
		if d.Missing != "" {
			return "see `orch explain " + spec.ServiceID(svc.Stack, d.Service) + "`"
		}
	}
	return ""
}

// mayAwaitDependencies reports whether a service has tasks to start. A job is healthy while it waits for its run.
func mayAwaitDependencies(s *api.ServiceStatus) bool {
	v := verdict.OfService(nil, s)
	return !v.IsHealthy() || (s.Mode == api.ModeJob && !v.IsSettled())
}

// explainProblemSlots explains the slots of a service that have a problem. Usually all of them wait for the same thing,
// so it only explains the first slot with each problem, and counts the others that aren't ready.
func explainProblemSlots(
	v state.View, svc *api.Service, summary *api.ServiceStatus, notes volumeNotes, now time.Time,
) (explained []*api.SlotExplanation, moreUnready uint32) {
	isExplained := map[string]bool{} // by problem, so all slots that are fine after a rollback share one example
	for _, s := range findProblemSlots(v, svc, summary, notes) {
		if len(explained) < maxExplainedSlots && !isExplained[s.problem] {
			isExplained[s.problem] = true
			explained = append(explained, explainSlot(v, s.slot, notes, now))
		} else if !s.isReady {
			moreUnready++
		}
	}
	return explained, moreUnready
}

// problemSlot is a slot that is worth explaining.
type problemSlot struct {
	slot    *api.Slot
	problem string // "" if it is fine again after a rollback or a kill
	isReady bool
}

// findProblemSlots returns the slots of a service that aren't ready, have a note, or were rolled back, in their order.
// They are followed by the slots that are fine, but whose previous task had to be killed.
func findProblemSlots(v state.View, svc *api.Service, summary *api.ServiceStatus, notes volumeNotes) []problemSlot {
	tasksBySlot := map[string][]*api.Task{}
	for slot, tasks := range v.SlotTasks(svc.Id) {
		tasksBySlot[slot.Id] = tasks
	}
	slots := v.SlotsOf(svc.Id)
	state.SortSlots(slots)
	judged := verdict.OfService(nil, summary)
	hasGivenUp := judged.HasFailed() || judged.Change.Cause.GetCode() == api.CausePaused
	var found, killed []problemSlot
	for _, slot := range slots {
		tasks := tasksBySlot[slot.Id]
		representative := representativeTask(slot, tasks)
		shown := withReachability(v, representative)
		if state.SlotRoleOf(slot).IsRemoved() || shown.GetStatus().GetState() == api.TaskState_TASK_STATE_COMPLETE {
			continue // it isn't meant to run any more
		}
		// Say web.1#4 had the new version and failed, and web.1#3 runs on. The slot is fine again, but its attempts
		// show why the rollout has failed.
		wasRolledBack := hasGivenUp && representative != state.Latest(tasks)
		s := problemSlot{slot: slot, problem: problemOf(v, shown, notes), isReady: state.Ready(shown)}
		if !s.isReady || s.problem != "" || wasRolledBack {
			found = append(found, s)
		} else if wasLastStopAKill(tasks) {
			killed = append(killed, s)
		}
	}
	return append(found, killed...)
}

// wasLastStopAKill reports whether the newest of a slot's ended tasks has ignored its stop signal.
func wasLastStopAKill(tasks []*api.Task) bool {
	ended := slices.DeleteFunc(slices.Clone(tasks), state.Live)
	return state.Latest(ended).GetStatus().GetIgnoredStopSignal()
}

// problemOf returns why a slot's task isn't ready, or else a note on its volumes or its runtime, or "".
func problemOf(v state.View, t *api.Task, notes volumeNotes) string {
	if t == nil {
		return "it has no task yet"
	}
	return cmp.Or(status.Reason(t), notes.of(t), runtimeNote(v, t, v.Node(t.NodeId)))
}

// explainSlot returns a slot's attempts, newest first, and the problem of the task that stands for it.
func explainSlot(v state.View, slot *api.Slot, notes volumeNotes, now time.Time) *api.SlotExplanation {
	out := &api.SlotExplanation{Id: slot.Id, Tasks: attempts(v, slot), NodeNames: map[string]string{}}
	slices.Reverse(out.Tasks)
	for i, t := range out.Tasks {
		out.Tasks[i] = withReachability(v, t)
		if n := v.Node(t.NodeId); n != nil {
			out.NodeNames[n.Id] = n.Name
		}
	}
	shown := withReachability(v, representativeTask(slot, v.TasksIn(slot.Id)))
	out.Reason = problemOf(v, shown, notes)
	if state.Wanted(shown) && shown.NodeId == "" { // it waits for a node, so say why each one doesn't fit
		out.Nodes = control.Explain(v, shown, now)
	}
	return out
}

// representativeTask returns the task whose status is shown as the slot's, or nil if the slot has no tasks.
func representativeTask(slot *api.Slot, tasks []*api.Task) *api.Task {
	latest := state.Latest(tasks)
	if state.Wanted(latest) {
		return latest
	}
	// A rollback stops web.1#4 and returns the slot to the version of web.1#3, which has kept running.
	stays := func(t *api.Task) bool { return state.Wanted(t) && !state.IsStandby(t) && t.Version == slot.Version }
	if i := slices.IndexFunc(tasks, stays); i >= 0 {
		return tasks[i]
	}
	if state.Live(latest) {
		return latest // it is still stopping
	}
	// The latest task has ended. An older one may be a standby, which waits for the move of its volume to let it start.
	if i := slices.IndexFunc(tasks, state.Wanted); i >= 0 && state.IsStandby(tasks[i]) {
		return tasks[i]
	}
	return latest // its status says how it ended
}

// attempts returns the tasks of a slot, oldest first.
func attempts(v state.View, slot *api.Slot) []*api.Task {
	all := filter(v.TasksOf(slot.ServiceId), func(t *api.Task) bool { return t.SlotId == slot.Id })
	slices.SortFunc(all, func(a, b *api.Task) int { return cmp.Compare(a.Attempt, b.Attempt) })
	return all
}
