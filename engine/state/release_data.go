package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// A rollback may also take the data back, to the snapshots of volumes from before a migration. Such a release has no
// rollouts, because those would run two versions on the same data. Instead, its one entry switches the rows of the
// volumes, gives the slots the earlier version, and stops the outgoing tasks: those with the other version or data.

// TakesDataBack reports whether a release is such a rollback, or a rename that replaces a volume in use. It is false
// for nil.
func TakesDataBack(r *api.Release) bool {
	code := r.GetCausePhrase().GetCode()
	// The arguments are dummies, as only the codes are compared.
	return code == phrase.RollbackData(0).Code || code == phrase.ReplaceVolume("", "").Code
}

// IsOutgoing reports whether a task has to end before the tasks of a release that takes data back may start.
func (v View) IsOutgoing(t *api.Task) bool {
	if !Live(t) {
		return false
	}
	svc := v.Service(t.ServiceId)
	return svc.Removed || t.Version != svc.Version || v.MismatchedVolume(t) != ""
}

// goesBackWithData reports whether a release takes data back, and so changes the version or the data of any task of the
// service old.
func (v View) goesBackWithData(d declaredService, old *api.Service) bool {
	if !TakesDataBack(d.release) {
		return false
	}
	if old == nil || d.spec.Mode == api.ModeJob {
		return false // new services and jobs have no rollout to avoid
	}
	if old.Version != d.version || !v.Settled(old) { // an unsettled rollout has, or may bring, another version
		return true
	}
	return slices.ContainsFunc(v.TasksOf(old.Id), v.IsOutgoing)
}

// stopOutgoing stops the outgoing tasks of a release that takes data back, whatever min_available says.
func (w *writer) stopOutgoing(r *api.Release) {
	for _, svc := range w.ServicesOf(r.Stack) {
		for _, t := range w.TasksOf(svc.Id) {
			if w.IsOutgoing(t) {
				w.changeTask(&api.TaskChange{
					Id: t.Id, Desired: api.TaskDesired_TASK_DESIRED_STOP, StopReasonPhrase: phrase.DataGoesBack,
				})
			}
		}
	}
}
