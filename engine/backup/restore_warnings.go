package backup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

func (r *Restoration) warn(text string) {
	r.Warnings = append(r.Warnings, text)
	r.WarningDetails = append(r.WarningDetails, &api.RestoreWarning{Text: text})
}

// warnAndOffer adds a warning that offers another backup. On the command line, flagHint continues its text.
func (r *Restoration) warnAndOffer(text string, other *api.Backup, flagHint string) {
	r.Warnings = append(r.Warnings, text+flagHint)
	r.WarningDetails = append(r.WarningDetails, &api.RestoreWarning{Text: text, OtherBackup: other.ShortID()})
}

// warnAboutBackup adds what an operator should know before a row gets the data of a backup.
func (r *Restoration) warnAboutBackup(v state.View, row *api.Volume, b *api.Backup) {
	if v.Backup(b.Subject, b.Id) == nil {
		r.warn(unlistedWarning(b))
	}
	if isRefuted(b) {
		r.warnAboutRefuted(v, b)
	}
	if row.Id == b.Subject && row.Exists { // it replaces data of the backup's own volume
		if !isOfRow(v, b, row) {
			r.warn(fmt.Sprintf("backup %s is of another copy of %s, which was on node %s",
				b.ShortID(), b.Subject, cmp.Or(b.NodeName, "unknown")))
		} else if isDiscarded(v, b, row, backupsOfRow(v, row)) {
			r.warn(fmt.Sprintf("backup %s has data that was in %s before its present copy came back from the "+
				"trash, so more is lost than the time since that backup", b.ShortID(), b.Subject))
		}
	}
	if b.Runtime != row.Runtime && !isDump(b) {
		r.warn(fmt.Sprintf("backup %s was made in runtime %s, and %s is in runtime %s: its files keep "+
			"their owners, which the tasks may not expect", b.ShortID(), b.Runtime, row.Id, row.Runtime))
	}
}

// warnIfRepeated warns if a row's last restore has given it the same data as a run would. That isn't refused, because
// some stacks are reset to one backup again and again. row may be nil.
func (r *Restoration) warnIfRepeated(row *api.Volume, run *api.BackupRun) {
	last := row.GetOperation()
	if last.GetKind() != api.OperationRestore || last.Outcome != api.OutcomeSucceeded {
		return
	}
	if row.Missing || row.NodeId != run.NodeId || last.Generation != row.Generation {
		return // that data is lost, or an undelete has replaced it
	}
	had := cmp.Or(last.Replay.GetUntil(), last.TakenAt)
	wanted := cmp.Or(run.Replay.GetPromised(), run.Backup.GetTakenAt())
	if !had.AsTime().Equal(wanted.AsTime()) {
		return
	}
	how := "to this time"
	if run.Replay == nil {
		how = "from this backup" // files get the same one for many times
	}
	r.warn(fmt.Sprintf("%s was already restored %s, at %s; doing it again drops what was written since",
		row.Id, how, formatTime(last.EndedAt.AsTime())))
}

func (r *Restoration) warnAboutRefuted(v state.View, b *api.Backup) {
	text := fmt.Sprintf("backup %s of %s FAILED its check: %s", b.ShortID(), b.Subject, b.Check.Error)
	verified := first(Listed(v, b.Subject), func(other *api.Backup) bool {
		return other.Copy == b.Copy && isVerified(other) && !other.Discarded
	})
	if verified == nil {
		r.warn(text + "; no backup of it is verified")
		return
	}
	text += "; the newest verified one is from " + verified.TakenAt.AsTime().Format(time.RFC3339)
	r.warnAndOffer(text, verified, ": `--backup "+verified.ShortID()+"` chooses it")
}

// warnIfRefutedIsSkipped warns about the newest of the refuted backups that were passed over for the chosen one.
func (r *Restoration) warnIfRefutedIsSkipped(v state.View, request *api.RestoreVolumeRequest, chosen *api.Backup) {
	if request.Backup != "" && chosen.Subject == request.Volume {
		return // the operator has chosen it, but not the backups of other volumes that are restored with it
	}
	skipped := first(Unexpired(v, chosen.Subject), func(b *api.Backup) bool {
		isNewer := b.Copy == chosen.Copy && b.TakenAt.AsTime().After(chosen.TakenAt.AsTime())
		return isNewer && isRefuted(b) && fitsRequestedTime(b, request)
	})
	if skipped == nil {
		return
	}
	text := fmt.Sprintf("backup %s of %s is newer, but is skipped, as it failed its check: %s",
		skipped.ShortID(), chosen.Subject, skipped.Check.Error)
	r.warnAndOffer(text, skipped, "; `--backup "+skipped.ShortID()+"` chooses it anyway")
}

// warnIfReplacedIsSkipped warns about the newest backup that was passed over for the chosen one because an operator
// has replaced its data since. row may be nil.
func (r *Restoration) warnIfReplacedIsSkipped(
	v state.View, request *api.RestoreVolumeRequest, row *api.Volume, chosen *api.Backup,
) {
	if row.GetId() != chosen.Subject {
		return
	}
	backups := backupsOfRow(v, row)
	kept := withoutDiscarded(v, backups, row, request)
	skipped := first(backups, func(b *api.Backup) bool {
		wouldBeChosen := isGood(b) && fitsRequestedTime(b, request) && takenAt(b).After(takenAt(chosen))
		return wouldBeChosen && !slices.Contains(kept, b)
	})
	if skipped == nil {
		return
	}
	text := fmt.Sprintf("backup %s of %s is newer, but is skipped, as a restore or an undelete has replaced its data",
		skipped.ShortID(), row.Id)
	command := commandForBackup(request, row.Id, skipped.ShortID())
	r.warnAndOffer(text, skipped, "; "+command+" chooses it anyway"+afterRecovery(request))
}

// otherVolumeWarnings warns about the other volumes of an operation's tasks, whose data may not match the backup.
func otherVolumeWarnings(v state.View, s *operation.Started) (all []string) {
	op := s.Operation
	for _, row := range v.VolumesOf(s.Rows[0].Stack()) {
		takesPart := func(slot string) bool { return slices.Contains(op.Slots, slot) }
		hasSameTasks := slices.ContainsFunc(v.VolumeUsers(row), takesPart)
		isRestored := slices.Contains(op.Rows, row.Key())
		if !hasSameTasks || isRestored || row.Kind != api.VolumeManaged {
			continue
		}
		if row.Missing {
			all = append(all, fmt.Sprintf("the same tasks also need %s, which is missing: they wait until it is back",
				row.Id))
		} else {
			all = append(all, fmt.Sprintf("the same tasks also use %s, which keeps its present data", row.Id))
		}
	}
	return all
}
