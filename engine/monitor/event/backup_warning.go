package event

import (
	"maps"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/state"
)

// lateBackup is a status that was reported as late.
type lateBackup struct {
	status   *api.BackupStatus
	reported time.Time
}

// lateBackups returns the events of backups that have become late or have been so for another day, and of those that
// no longer are. It goes by the time of the last good backup, so it needs neither runs nor the loop that starts them.
func (w *Warnings) lateBackups(v state.View, now time.Time) (all []*api.Event) {
	previous := w.late
	w.late = map[string]lateBackup{} // rebuilt, which forgets those that are no longer late
	current := map[string]*api.BackupStatus{}
	for _, st := range backup.Statuses(v, now, "") {
		key := backup.Title(st.Subject, st.Copy, st.Target)
		current[key] = st
		if st.State != api.BackupLate {
			continue
		}
		late := previous[key]
		if needsReport(late.reported, now) {
			late = lateBackup{st, now}
			all = append(all, statusEvent("late", st, st.Problem+"; "+st.Advice))
		}
		w.late[key] = late
	}
	for _, key := range slices.Sorted(maps.Keys(previous)) {
		if current[key].GetState() != api.BackupLate {
			all = append(all, lateEndedEvent(previous[key].status, current[key]))
		}
	}
	return all
}

// lateEndedEvent returns the event that a backup is no longer late. current is nil if it has no status any more.
func lateEndedEvent(reported, current *api.BackupStatus) *api.Event {
	message := "it is no longer backed up"
	if current == nil {
		return statusEvent("late_ended", reported, message)
	}
	// Without a Spec, the lateness has only ended because backups are no longer declared.
	if current.Spec != nil && current.Last != nil {
		message = "the last good backup is from " + current.Last.TakenAt.AsTime().Format(time.RFC3339)
	}
	return statusEvent("late_ended", current, message)
}

func statusEvent(kind string, st *api.BackupStatus, message string) *api.Event {
	return backupSubject{st.Subject, st.Copy, st.Target, st.Node}.event(kind, message)
}

// targetsWithOtherWriters returns the events of targets that another cluster writes to, once a day.
func (w *Warnings) targetsWithOtherWriters(v state.View, now time.Time) (all []*api.Event) {
	previous := w.otherWriters
	w.otherWriters = map[string]time.Time{}
	for _, t := range v.BackupTargets() {
		problem := backup.OtherWriter(v, t.Name)
		if problem == "" {
			continue
		}
		reportedAt := previous[t.Name]
		if needsReport(reportedAt, now) {
			reportedAt = now
			message := problem + "; " + backup.OtherWriterAdvice
			all = append(all, backupSubject{id: api.ClusterSubject, target: t.Name}.event("other_writer", message))
		}
		w.otherWriters[t.Name] = reportedAt
	}
	return all
}
