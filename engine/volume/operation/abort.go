package operation

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Ending an operation before its commit. Until then, the rows still name the old data, and the target has only written
// to a new generation, the incoming one. So nothing has to be undone, except to delete that generation. A backup
// has none.

// Cancel ends an operation, by its id, that isn't committed yet. It returns nil if it was cancelled before. Errors are
// refusals.
func Cancel(v state.View, id, by string, now time.Time) (*api.ChangeVolumes, error) {
	rows := Rows(v, id)
	if len(rows) == 0 {
		return nil, refuse(state.NotFound, "there is no operation %q on a volume", id)
	}
	row := rows[0]
	op := row.Operation
	switch {
	case op.Outcome == api.OutcomeCancelled && !op.Committed():
		return nil, nil
	case op.Committed() && volumeop.Of(op).KeepsData:
		return nil, refuse(state.InUse, "the backup of volume %q has started its tasks again already; `%s` ends its "+
			"upload", row.Id, volumeop.CancelCommand(row))
	case op.Outcome == api.OutcomeCancelled && row.InTrash():
		return nil, nil // an undelete has reversed it
	case op.Committed() && volumeop.Of(op).Restores:
		return nil, refuse(state.InUse, "cannot cancel the %s of %q: it is committed, and tasks may have written to "+
			"the new data; %s", volumeop.Of(op).Noun, volumeop.Argument(row),
			phrase.Text(newRunner(v, rows, now).wayBack()))
	case op.Committed():
		return nil, refuse(state.InUse, "cannot cancel the %s of volume %q: it is committed, and tasks may have "+
			"written to the new copy on node %q; `orch volume ls --trash` shows older copies",
			volumeop.Of(op).Noun, row.Id, row.NodeName)
	case op.Outcome != "":
		return nil, refuse(state.InUse, "the %s of volume %q has failed already: %s",
			volumeop.Of(op).Noun, row.Id, phrase.Reason(op))
	}
	r := newRunner(v, rows, now)
	r.abort(api.OutcomeCancelled, phrase.CancelledBy(by))
	return r.changes.Volumes, nil
}

// Fail ends an operation, by its id, as failed. It returns nil if that has ended or is committed.
func Fail(v state.View, id string, why *api.Phrase, now time.Time) *api.ChangeVolumes {
	rows := Rows(v, id)
	if len(rows) == 0 || !rows[0].Busy() || rows[0].Operation.Committed() {
		return nil
	}
	r := newRunner(v, rows, now)
	r.abort(api.OutcomeFailed, why)
	return r.changes.Volumes
}

// abort ends an operation before its commit, and has the target delete what it has got. The rows stay as they were, so
// their tasks start again.
func (r *runner) abort(outcome string, why *api.Phrase) {
	inLastPass := r.op.Step == api.VolumeLastPass
	if r.isBackup() && inLastPass && phrase.Same(why, phrase.StopTimedOut) {
		why = phrase.LastPassTooLong(r.op.MaxStop.AsDuration()) // that deadline was the backup's max_pause
	}
	r.recordDowntime()
	r.end(outcome, why)
	if r.isBackup() {
		return // a backup has made no new generation
	}
	for _, row := range r.editRows() {
		// When the last pass begins, the source notes its copies as replaced at StepAt, in case it misses the commit
		// (volumeorders.Replacement). Its reports would then mark the row as outdated. They only do so if the row
		// wasn't chosen after that time, so ChosenAt moves just past it. That works even if the source never sees this
		// outcome.
		if inLastPass {
			row.ChosenAt = timestamppb.New(r.op.StepAt.AsTime().Add(time.Nanosecond))
		}
		recordEndOfHistory(row.Operation, r.runOf(row).GetWork().GetReplayed())
		r.purgeIncoming(row)
	}
}

// purgeIncoming has the target delete the unfinished generation of a row, by adding a row for it to the trash. All rows
// are at the step of r.op, but each has its own target, generation and work in row.Operation.
func (r *runner) purgeIncoming(row *api.Volume) {
	target := r.view.Node(row.Operation.Target)
	if target == nil {
		return // it was removed
	}
	if row.Kind != api.VolumeManaged {
		return // a folder has no generations; the agent removes what it wrote by itself
	}
	// After a restore of the cluster, the target may have real data under this generation, from after the backup. That
	// is only ruled out once the target has claimed the generation in the first step. A reported mark, or any later
	// step, shows that it has. Otherwise nothing is purged, and volume.Observe treats whatever the target reports there
	// like any other copy without a row.
	hasClaimed := row.Operation.Work.GetMark() != "" || slices.Index(r.kind.Steps, r.op.Step) != 0
	if row.Restored && !hasClaimed { // Restored: the row is from before the cluster's restore
		return
	}
	incoming := &api.Volume{
		Id:         row.Id,
		Kind:       row.Kind,
		Runtime:    row.Runtime,
		Generation: row.Operation.Generation,
		NodeId:     target.Id,
		NodeName:   target.Name,
	}
	r.addToTrash(incoming, &api.VolumeTrash{
		At:           r.timestamp(),
		Until:        r.timestamp(),
		Purge:        true,
		ReasonPhrase: phrase.Unfinished(r.kind.Noun),
	})
}
