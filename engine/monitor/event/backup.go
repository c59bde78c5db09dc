package event

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/bytesize"
)

// backupEvent returns an event about a copy of a volume, or about the cluster's state on a target.
func backupEvent(kind, subject, copy, target, node, message string) *api.Event {
	e := &api.Event{Scope: api.ScopeBackup, Type: "backup." + kind, Node: node, Message: message}
	if subject != api.ClusterSubject {
		e.Stack, e.Volume = api.StackOfSubject(subject), subject
	}
	if subject == api.ClusterSubject || copy != "" {
		e.Message = backup.Title(subject, copy, target) + ": " + message
	}
	return e
}

// runEvents returns the event of a run that has ended. Restores and snapshots have those of their operation or rollout.
func runEvents(before, run *api.BackupRun) []*api.Event {
	if !before.Open() || run.Open() || run.Kind == api.RunRestore || run.Kind == api.RunSnapshot {
		return nil
	}
	what := map[string]string{
		api.RunBackup: fmt.Sprintf("the backup to %q", run.Target),
		api.RunVerify: "the check of backup " + run.Backup.ShortID(),
		api.RunForget: fmt.Sprintf("the removal of old backups from %q", run.Target),
	}[run.Kind]
	event := func(kind, message string) []*api.Event {
		return []*api.Event{backupEvent(kind, run.Subject, run.Copy, run.Target, run.NodeName, message)}
	}
	var damaged []*api.Event
	d := run.Work.GetDamage()
	if d != nil && (len(d.Corrupt) == 0 || !slices.Equal(d.Corrupt, run.Backup.GetCorrupt())) {
		damaged = event("damaged", phrase.Damage(run))
	}
	took := run.Work.GetTook().AsDuration().Round(100 * time.Millisecond)
	switch why := phrase.Reason(run); {
	case run.Outcome == api.OutcomeCancelled:
		return event("cancelled", what+" has ended: "+why)
	case run.Work.GetRefuted():
		return event("refuted", fmt.Sprintf("backup %s failed its check: %s", run.Backup.ShortID(), why))
	case run.Outcome == api.OutcomeFailed && run.Failures == 0:
		return event("failed", what+" failed: "+why)
	case run.Outcome == api.OutcomeFailed: // a type of its own, so that retries don't flood the webhooks
		return event("failed_again", fmt.Sprintf("%s failed %d times in a row: %s", what, run.Failures+1, why))
	case run.DeletesRepository && len(run.Work.GetRemaining()) > 0:
		return event("kept", fmt.Sprintf("the folder %s stays on %q, because it has backups that this cluster has no "+
			"record of; delete it there if nobody needs them", api.RepositoryPath(run.Subject), run.Target))
	case len(run.Work.GetRemaining()) > 0:
		return append(damaged, event("lost", fmt.Sprintf("%s succeeded, but the target has lost earlier backups; "+
			"`orch backup ls %s` lists those that are left", what, run.Subject))...)
	case damaged != nil:
		return damaged
	case run.Kind == api.RunVerify:
		return event("verified", fmt.Sprintf("%s passed in %s%s", what, took, by(run.By)))
	case run.Kind == api.RunBackup && (run.Subject != api.ClusterSubject || run.By != "" || run.Failures > 0):
		return event("succeeded", fmt.Sprintf("%s has %s and took %s%s",
			what, bytesize.Format(run.Work.GetSize()), took, by(run.By)))
	}
	return nil
}

// lateBackups returns the events of backups that have become late or have been so for another day, and of those that
// no longer are. It goes by the time of the last good backup, so it needs neither runs nor the loop that starts them.
func (w *Warnings) lateBackups(v state.View, now time.Time) (all []*api.Event) {
	was := w.late
	w.late = map[string]lateBackup{}
	current := map[string]*api.BackupStatus{}
	for _, st := range backup.Statuses(v, now, "") {
		key := backup.Title(st.Subject, st.Copy, st.Target)
		if current[key] = st; st.State != api.BackupLate {
			continue
		}
		if w.late[key] = was[key]; now.Sub(was[key].reported) >= remindAfter {
			w.late[key] = lateBackup{st, now}
			all = append(all, backupEvent("late", st.Subject, st.Copy, st.Target, st.Node, st.Problem+"; "+st.Advice))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(was)) {
		st, message := cmp.Or(current[key], was[key].status), "it is no longer backed up"
		switch is := current[key]; {
		case is.GetState() == api.BackupLate:
			continue
		case is.GetSpec() != nil && is.Last != nil:
			message = "the last good backup is from " + is.Last.TakenAt.AsTime().Format(time.RFC3339)
		}
		all = append(all, backupEvent("late_ended", st.Subject, st.Copy, st.Target, st.Node, message))
	}
	for _, e := range all {
		e.Time = timestamppb.New(now)
	}
	return all
}

// sharedTargets returns the events of targets that another cluster writes to, once a day.
func (w *Warnings) sharedTargets(v state.View, now time.Time) (all []*api.Event) {
	was := w.shared
	w.shared = map[string]time.Time{}
	for _, t := range v.BackupTargets() {
		problem := backup.OtherWriter(v, t.Name)
		if problem == "" {
			continue
		}
		if w.shared[t.Name] = was[t.Name]; now.Sub(was[t.Name]) >= remindAfter {
			e := backupEvent("other_writer", api.ClusterSubject, "", t.Name, "", problem+"; "+backup.OtherWriterAdvice)
			e.Time, w.shared[t.Name] = timestamppb.New(now), now
			all = append(all, e)
		}
	}
	return all
}

// lateBackup is a status that was reported as late.
type lateBackup struct {
	status   *api.BackupStatus
	reported time.Time
}
