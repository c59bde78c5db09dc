package render

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/internal/span"
)

// The wording of replays, which fill a volume from its history. Users know a history as an archive.

// zonedTime returns a time in this machine's zone, in a form that --at accepts.
func zonedTime(t *timestamppb.Timestamp) string {
	return t.AsTime().Local().Format(time.DateTime + " MST")
}

// replayedText returns the lines of a plan about a volume that is replayed.
func replayedText(v *api.RestoredVolume, node string, m *api.VolumeMove) string {
	return fmt.Sprintf("Volume %s on %s is replayed from its archive %s:\n", v.Id, node, v.Replay.History) +
		"  up to   " + ReplayGoal(v.Replay) + "\n" +
		"  source  " + ReplaySource(v.Replay) + "\n" +
		"  lost    " + RestoreLoss(v, m) + "\n"
}

// ReplayGoal returns up to when a replay is to go.
func ReplayGoal(r *api.Replay) string {
	if r.Until == nil {
		return "its last commit, at " + zonedTime(r.Promised) + " or later"
	}
	if r.Promised.AsTime().Before(r.Until.AsTime()) {
		return "its last commit by " + zonedTime(r.Until) + ", at " + zonedTime(r.Promised) + " or later"
	}
	return zonedTime(r.Until)
}

// ReplaySource returns what a replay reads.
func ReplaySource(r *api.Replay) string {
	if r.Captures {
		return "the archive as it is now, which is backed up first"
	}
	return "a backup of the archive"
}

// replayLoss returns what a replay loses of a volume that is no longer written. It is an upper bound: an archive may
// reach further than it has promised, and a node is only marked down some time after its last write. It is never zero,
// because commits don't wait for the archive.
func replayLoss(v *api.RestoredVolume) string {
	r := v.Replay
	period := v.WrittenUntil.AsTime().Sub(r.Promised.AsTime())
	if period <= 0 {
		return "only writes after " + zonedTime(r.Promised) + ", if there were any"
	}
	roundedUp := (period + time.Second - 1).Truncate(time.Second)
	which := "any that the archive lacks"
	if r.Until != nil {
		which = "all since that time"
	}
	return fmt.Sprintf("at most %s of writes: %s, until %s", span.Format(roundedUp), which, zonedTime(v.WrittenUntil))
}

// ReplayResult returns the sentences about a row whose operation has succeeded, or nil if that was no replay.
func ReplayResult(row *api.Volume) []string {
	r := row.Operation.GetReplay()
	if r.GetReached() == nil {
		return nil
	}
	if row.Generation != row.Operation.Generation {
		return nil // an undelete has brought back the earlier data
	}
	return []string{
		fmt.Sprintf("Volume %s has every commit up to %s, from its archive.", row.Id, zonedTime(r.Reached)),
		newBaseNote(r),
	}
}

// UndeleteNotes returns a sentence for each archive whose replay an undelete of some rows reverses or applies again.
func UndeleteNotes(rows []*api.Volume) (notes []string) {
	for _, row := range rows {
		if r := row.Origin.GetReplay(); r != nil {
			notes = append(notes, newBaseNote(r))
		}
	}
	slices.Sort(notes)
	return slices.Compact(notes) // both copies of a volume may come from replays
}

// newBaseNote returns the sentence about the time after a replay or its reversal.
func newBaseNote(r *api.Replay) string {
	return fmt.Sprintf("New commits are only protected once %s has a new base backup.", r.History)
}

// HasFallenShort reports whether a recovery has failed because its plan has overestimated an archive. The cluster then
// knows where that ends, so another plan doesn't fail in this way. op may be nil.
func HasFallenShort(op *api.VolumeOperation) bool {
	reached := op.GetReplay().GetReached()
	if reached == nil || op.Outcome != api.OutcomeFailed {
		return false
	}
	return reached.AsTime().Before(op.Replay.Promised.AsTime().Truncate(time.Microsecond))
}

// FallenShortText returns the sentence between such a recovery of a row and the next plan.
func FallenShortText(row *api.Volume) string {
	r := row.Operation.Replay
	return fmt.Sprintf("The archive %s already ends at %s, so the recovery of %s needs a new plan.",
		r.History, zonedTime(r.Reached), row.Id)
}
