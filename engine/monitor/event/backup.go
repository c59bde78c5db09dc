package event

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/state/phrase"
	"orch/internal/bytesize"
)

// backupSubject is what an event of a backup is about: a copy of a volume, or the cluster's state on a target.
type backupSubject struct{ id, copy, target, node string }

func (s backupSubject) event(kind, message string) *api.Event {
	e := &api.Event{Scope: api.ScopeBackup, Type: "backup." + kind, Node: s.node, Message: message}
	if s.id != api.ClusterSubject {
		e.Stack, e.Volume = api.StackOfSubject(s.id), s.id
	}
	// An event has no field for the target, nor for the copy of a volume that has several, so the message names them.
	if s.id == api.ClusterSubject || s.copy != "" {
		e.Message = backup.Title(s.id, s.copy, s.target) + ": " + message
	}
	return e
}

// backupRunEvents returns the events of a run that has just ended. A nil before counts as not open.
func backupRunEvents(before, run *api.BackupRun) []*api.Event {
	if !before.Open() || run.Open() {
		return nil
	}
	if run.Kind == api.RunRestore || run.Kind == api.RunSnapshot {
		return nil // their operation or rollout has the events
	}
	what, why := runTitle(run), phrase.Reason(run)
	switch {
	case run.Outcome == api.OutcomeCancelled:
		return runEvent(run, "cancelled", what+" has ended: "+why)
	case run.Work.GetRefuted(): // the backup itself is bad, and not just the attempt to check it
		return runEvent(run, "refuted", fmt.Sprintf("backup %s failed its check: %s", run.Backup.ShortID(), why))
	case run.Outcome == api.OutcomeFailed && run.Failures == 0: // Failures only counts the runs before this one
		events := runEvent(run, "failed", what+" failed: "+why)
		events[0].Routine = wasOvertaken(run)
		return events
	case run.Outcome == api.OutcomeFailed: // a type of its own, so that retries don't flood the webhooks
		return runEvent(run, "failed_again", fmt.Sprintf("%s failed %d times in a row: %s", what, run.Failures+1, why))
	}
	if events := repositoryEvents(run); len(events) > 0 {
		return events
	}
	return successEvent(run)
}

// wasOvertaken reports whether a scheduled run has failed because its volume has changed, as by an undelete or a move.
// It is retried. If the data was lost instead, or the retry fails too, a problem reports that.
func wasOvertaken(run *api.BackupRun) bool {
	return run.By == "" && phrase.ReasonOf(run).GetCode() == phrase.RowChanged("").Code
}

// repositoryEvents returns what a run that has succeeded has found wrong with its repository.
func repositoryEvents(run *api.BackupRun) (all []*api.Event) {
	// A run only lists the restic snapshots in its repository if something is unexpected. If it was to delete the
	// repository, they are unknown ones that have prevented that. After a backup, they are those that aren't lost.
	hasListed := len(run.Work.GetRemaining()) > 0
	if hasListed && run.DeletesRepository {
		message := fmt.Sprintf("the folder %s stays on %q, because it has backups that this cluster has no "+
			"record of; delete it there if nobody needs them", api.RepositoryPath(run.Subject), run.Target)
		return runEvent(run, "kept", message)
	}
	if hasFoundNewDamage(run) {
		all = runEvent(run, "damaged", phrase.Damage(run))
	}
	if hasListed {
		message := fmt.Sprintf("%s succeeded, but the target has lost earlier backups; "+
			"`orch backup ls %s` lists those that are left", runTitle(run), run.Subject)
		all = append(all, runEvent(run, "lost", message)...)
	}
	return all
}

// hasFoundNewDamage reports whether a run has found damage. Corrupt files stay until an operator removes them, so they
// don't count if the previous backup (run.Backup) has named the same ones.
func hasFoundNewDamage(run *api.BackupRun) bool {
	damage := run.Work.GetDamage()
	if damage == nil {
		return false
	}
	return len(damage.Corrupt) == 0 || !slices.Equal(damage.Corrupt, run.Backup.GetCorrupt())
}

func successEvent(run *api.BackupRun) []*api.Event {
	took := run.Work.GetTook().AsDuration().Round(100 * time.Millisecond)
	// The cluster's state is backed up after every important change, which isn't worth an event each time. It gets one
	// if an operator has asked for it, or if it ends a series of failures.
	isRoutine := run.Subject == api.ClusterSubject && run.By == "" && run.Failures == 0
	switch {
	case run.Kind == api.RunVerify:
		return runEvent(run, "verified", fmt.Sprintf("%s passed in %s%s", runTitle(run), took, by(run.By)))
	case run.Kind == api.RunBackup && !isRoutine:
		size := bytesize.Format(run.Work.GetSize())
		return runEvent(run, "succeeded", fmt.Sprintf("%s has %s and took %s%s", runTitle(run), size, took, by(run.By)))
	}
	return nil
}

func runEvent(run *api.BackupRun, kind, message string) []*api.Event {
	return []*api.Event{backupSubject{run.Subject, run.Copy, run.Target, run.NodeName}.event(kind, message)}
}

// runTitle names a run in a sentence.
func runTitle(run *api.BackupRun) string {
	switch run.Kind {
	case api.RunBackup:
		return fmt.Sprintf("the backup to %q", run.Target)
	case api.RunVerify:
		return "the check of backup " + run.Backup.ShortID()
	case api.RunForget:
		return fmt.Sprintf("the removal of old backups from %q", run.Target)
	default:
		return ""
	}
}
