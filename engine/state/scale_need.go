package state

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// A service with autoscale(min = 0) sleeps while it isn't used: it has no tasks until something wakes it. Connections
// from inside the cluster don't wake it, so it has to stay awake for whatever depends on it.

// WhyAwake returns why a service may not sleep, or nil. That is so while a service that depends on it should have
// tasks, a backup needs one of its tasks for a dump, or an operation on its volumes is in progress.
func (v View) WhyAwake(svc *api.Service) *api.Phrase {
	if id := v.activeDependent(svc.Id, map[string]bool{}); id != "" {
		return phrase.ScaleNeeded(id)
	}
	for _, run := range v.OpenBackupRuns() {
		isDump := run.Kind == api.RunBackup && run.Spec.GetConsistency() == api.ConsistencyDump
		if isDump && api.StackOfSubject(run.Subject) == svc.Stack && run.Spec.Service == svc.Name {
			return phrase.ScaleBackup(run.Subject)
		}
	}
	// An operation that began with a running task expects a task to be ready afterward. It doesn't wake a service.
	if row := v.LastOperationRow(SlotID(svc.Id, v.WakingKey(svc.Id))); row.Busy() && !IsAsleep(svc) {
		return phrase.ScaleOperation(row.Id)
	}
	return nil
}

// activeDependent returns the id of a service that is to have tasks and needs another one, or "". It looks past those
// that have done their work, as a server may depend on its database only through the job that migrates it.
func (v View) activeDependent(service string, seen map[string]bool) string {
	seen[service] = true
	for _, other := range v.Needing(service) {
		if slices.ContainsFunc(v.ConsolesOf(other.Id), Wanted) {
			return other.Id // a console may be open while its service has no tasks
		}
		if seen[other.Id] || v.Idle(other) || IsAsleep(other) { // an idle service is stopped, removed or scaled to 0
			continue
		}
		if !v.isDone(other) {
			return other.Id
		}
		if id := v.activeDependent(other.Id, seen); id != "" {
			return id
		}
	}
	return ""
}

// isDone reports whether a service is a job between its runs, or has only tasks that have completed for good.
func (v View) isDone(svc *api.Service) bool {
	if svc.Spec.GetMode() == api.ModeJob {
		return ActiveRun(svc) == nil
	}
	if restartsAfterSuccess(svc) {
		return false
	}
	done := 0
	for slot, tasks := range v.SlotTasks(svc.Id) {
		if slot.Removed {
			continue
		}
		// Apply gets here through setScale, so this must follow the rules of the cluster's command set, unlike Latest.
		latest := latestIn(v.Cluster().GetVersion(), tasks)
		if !hasCompleted(latest) || latest.Version != svc.Version {
			return false
		}
		done++
	}
	return done >= max(int(Replicas(svc)), 1) // some slots may not have been created yet
}

// WakingKey returns the key of the slot that a sleeping service gets when it wakes: the first one with data, or "1".
func (v View) WakingKey(service string) string {
	key := ""
	for _, slot := range v.SlotsOf(service) {
		hasData := slot.NodeId != "" // only data ties a numbered slot to a node
		if !isNumbered(slot.Key) || !hasData {
			continue
		}
		if key == "" || CompareSlots(slot.Key, key) < 0 {
			key = slot.Key
		}
	}
	return cmp.Or(key, "1")
}

// IsSlotAsleep reports whether a slot is only removed until its service wakes. It keeps its volumes meanwhile.
func (v View) IsSlotAsleep(slot *api.Slot) bool {
	return slot.Removed && IsAsleep(v.Service(slot.ServiceId)) && slot.Key == v.WakingKey(slot.ServiceId)
}
