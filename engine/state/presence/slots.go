package presence

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// OfSlot returns the absent node that a regular slot has to wait for, or nil. A replica that can move waits for none.
func OfSlot(v state.View, svc *api.Service, slot *api.Slot) *Absence {
	if !state.IsRegular(slot) || svc.Spec.Mode == api.ModeJob {
		return nil
	}
	if svc.Spec.Mode == api.ModeGlobal {
		return OfGlobalSlot(v, svc, slot, slot.Version)
	}
	// Reconciliation and placement have tried the other nodes, and have left the result in the task's wait.
	latest := state.Latest(v.TasksIn(slot.Id))
	if !state.Wanted(latest) {
		return nil
	}
	obstacle := phrase.ObstacleOf(latest.Wait.GetReasonPhrase())
	if !slices.Contains(obstaclesOfNodes, obstacle.Cause) {
		return nil
	}
	return OfLastNode(v, svc, slot)
}

var obstaclesOfNodes = []string{
	api.CauseNodeDown, api.CauseNodeFaulty, api.CauseNodeStopped, api.CauseNodePaused, api.CauseNoNode,
}

// OfGlobalSlot returns why the node of a global service's slot can't run a version now, or nil. It is nil for other
// services.
func OfGlobalSlot(v state.View, svc *api.Service, slot *api.Slot, version string) *Absence {
	if svc.Spec.Mode != api.ModeGlobal {
		return nil
	}
	n := v.NodeNamed(state.SlotNode(slot))
	if n == nil {
		return nil // the slot is about to be removed
	}
	absence := Check(v, n.Id, ToStart(svc.Spec))
	if absence == nil || absence.IsFailure() {
		return absence
	}
	// A paused or drained node still runs the tasks that it has.
	for _, t := range v.TasksIn(slot.Id) {
		hasCompleted := t.Status.GetState() == api.TaskState_TASK_STATE_COMPLETE
		isPlaced := t.Version == version && t.NodeId != ""
		if isPlaced && (state.Wanted(t) || hasCompleted) {
			return nil
		}
	}
	return absence
}

// OfLastNode returns why the node that last had a task of a slot can't start another, or nil. A removed node doesn't
// count, because nothing can wait for it.
func OfLastNode(v state.View, svc *api.Service, slot *api.Slot) *Absence {
	for _, t := range slices.Backward(v.TasksIn(slot.Id)) {
		if t.NodeId == "" {
			continue
		}
		if v.Node(t.NodeId) == nil {
			return nil
		}
		return Check(v, t.NodeId, ToStart(svc.Spec))
	}
	return nil
}

// ToStart returns what it takes to start a task of a service.
func ToStart(svc *api.ServiceSpec) Need { return Need{Runtime: svc.Task.GetRuntime(), NewTasks: true} }

// IsFailure reports whether the node has failed, as opposed to an operator having taken it out of service.
func (a *Absence) IsFailure() bool { return a.Cause == Down || a.Cause == RuntimeUnusable }

// maxDescribed is how many nodes Describe names.
const maxDescribed = 5

// Describe returns absences as a list of clauses, with each node once.
func Describe(absent []*Absence) string {
	var clauses []string
	for _, a := range absent {
		clauses = append(clauses, a.String())
	}
	slices.Sort(clauses)
	clauses = slices.Compact(clauses)
	if more := len(clauses) - maxDescribed; more > 1 {
		clauses = append(clauses[:maxDescribed], fmt.Sprintf("%d more nodes are absent", more))
	}
	return strings.Join(clauses, ", ")
}
