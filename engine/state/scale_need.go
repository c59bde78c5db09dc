package state

import (
	"cmp"
	"slices"
	"strconv"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// Need returns why a service may not sleep, or nil: a dependent is to have tasks, a backup runs its dump in one of its
// tasks, or an operation on volumes has counted on one.
func (v View) Need(svc *api.Service) *api.Phrase {
	if id := v.dependent(svc.Id, map[string]bool{}); id != "" {
		return phrase.ScaleNeeded(id)
	}
	for _, run := range v.OpenBackupRuns() {
		if run.Kind == api.RunBackup && run.Spec.GetConsistency() == api.ConsistencyDump &&
			api.StackOfSubject(run.Subject) == svc.Stack && run.Spec.Service == svc.Name {
			return phrase.ScaleBackup(run.Subject)
		}
	}
	if row := v.MovedRow(SlotID(svc.Id, v.WakingKey(svc.Id))); row.Busy() && !IsAsleep(svc) {
		return phrase.ScaleOperation(row.Id)
	}
	return nil
}

// dependent returns the id of a service that is to have tasks and needs another one, or "". It looks past those that
// have done their work, as a server may depend on its database only through the job that migrates it.
func (v View) dependent(service string, seen map[string]bool) string {
	seen[service] = true
	for _, other := range v.Needing(service) {
		switch {
		case slices.ContainsFunc(v.ConsolesOf(other.Id), Wanted):
			return other.Id
		case seen[other.Id], v.Idle(other), IsAsleep(other):
		case !v.isDone(other):
			return other.Id
		default:
			if id := v.dependent(other.Id, seen); id != "" {
				return id
			}
		}
	}
	return ""
}

// isDone reports whether a service is a job between its runs, or has only tasks that have completed for good.
func (v View) isDone(svc *api.Service) bool {
	if svc.Spec.GetMode() == api.ModeJob {
		return ActiveRun(svc) == nil
	}
	if c := svc.Spec.GetRestart().GetCondition(); c != api.RestartOnFailure && c != api.RestartNone {
		return false
	}
	done := 0
	for slot, tasks := range v.SlotTasks(svc.Id) {
		switch t := latestIn(v.Cluster().GetVersion(), tasks); {
		case slot.Removed:
		case t.GetStatus().GetState() != api.TaskState_TASK_STATE_COMPLETE || t.Version != svc.Version:
			return false
		default:
			done++
		}
	}
	return done >= max(int(Replicas(svc)), 1)
}

// WakingKey returns the key of the slot that a sleeping service gets when it wakes: the first one with data, or "1".
func (v View) WakingKey(service string) string {
	key := ""
	for _, slot := range v.SlotsOf(service) {
		if _, err := strconv.Atoi(slot.Key); err == nil && slot.NodeId != "" &&
			(key == "" || CompareSlots(slot.Key, key) < 0) {
			key = slot.Key
		}
	}
	return cmp.Or(key, "1")
}

// IsSleeping reports whether a slot is only removed until its service wakes. It keeps its volumes meanwhile.
func (v View) IsSleeping(slot *api.Slot) bool {
	return slot.Removed && IsAsleep(v.Service(slot.ServiceId)) && slot.Key == v.WakingKey(slot.ServiceId)
}

// IsExcess reports whether a slot has never had room, and is only wanted by the policy of its service, whose first
// count has been placed. That says nothing about a version, so releases don't wait for it. tasks are the slot's.
func (v View) IsExcess(svc *api.Service, tasks []*api.Task) bool {
	isPlaced := func(t *api.Task) bool { return t.NodeId != "" }
	if t := Latest(tasks); svc.Spec.GetAutoscale() == nil || IsPinned(svc) || !Wanted(t) ||
		!phrase.IsNoNodeFits(t.Wait.GetReasonPhrase()) || slices.ContainsFunc(tasks, isPlaced) {
		return false
	}
	placed := map[string]bool{}
	for t := range v.EachTaskOf(svc.Id) {
		if isPlaced(t) && Declared(v.Slot(t.SlotId)) {
			placed[t.SlotId] = true
		}
		if len(placed) >= int(svc.Spec.Replicas) {
			return true
		}
	}
	return false
}
