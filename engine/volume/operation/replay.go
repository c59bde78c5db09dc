package operation

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A replay fills a row from its history: the target restores a backup of the history into the new generation, and a
// job turns those files into the row's data. If the job were skipped, a database would find no data among them, and
// start empty. So the target is checked before the start, and its result before the commit.

// checkCanFill returns why a node can't fill rows with some contents, or nil.
func checkCanFill(n *api.Node, contents ...Content) error {
	if err := checkRestic(n); err != nil {
		return err
	}
	hasReplay := slices.ContainsFunc(contents, func(c Content) bool { return c.Replay != nil })
	if err := state.CheckCanReplay(n); hasReplay && err != nil {
		return withAlternative{err, withoutReplay}
	}
	return nil
}

// withoutReplay is the way out if an upgrade isn't possible, as while an engine is down.
const withoutReplay = "as a last resort, name the database's volume and one of its own backups with --backup, " +
	"which loses the later writes"

// checkReplayable returns why no node can fill a row from a backup of its history, or nil.
func checkReplayable(v state.View, row *api.Volume, b *api.Backup) error {
	if v.Cluster().GetVersion() < state.ReplaysHistories {
		why := errors.New("an engine runs an older orch, which can't replay a history: `orch upgrade` upgrades it")
		return withAlternative{why, withoutReplay}
	}
	if b.Spec.GetConsistency() == api.ConsistencyDump {
		return fmt.Errorf("a replay needs the files of %q, but its backup is a dump: name a backup of %q with --backup",
			b.Subject, row.Id)
	}
	// The run doesn't exist yet, so this asks about one like it.
	_, _, err := v.ReplayerOf(&api.BackupRun{Subject: b.Subject, Backup: b, NodeName: row.NodeName})
	return err
}

// flawOfReplay returns why what a node has reported isn't the replay that was planned, or nil. Both may be nil.
func flawOfReplay(planned *api.Replay, replayed *api.HistorySpan) *api.Phrase {
	if planned == nil {
		return nil
	}
	if replayed.GetTo() == nil {
		return phrase.ReplayUnreported
	}
	if planned.Span != "" && replayed.Id != planned.Span {
		return phrase.ReplayOfOtherSpan(replayed.Id, planned.Span)
	}
	reached := replayed.To.AsTime()
	promised := planned.Promised.AsTime().Truncate(time.Microsecond) // the command knows no finer times
	if reached.Before(promised) {
		return phrase.ReplayFellShort(reached.Format(time.RFC3339Nano), promised.Format(time.RFC3339Nano))
	}
	// Later data may have the very mistake that the operator wants to undo.
	if until := planned.Until; until != nil && reached.After(until.AsTime()) {
		return phrase.ReplayOvershot(reached.Format(time.RFC3339Nano), until.AsTime().Format(time.RFC3339Nano))
	}
	return nil
}

// recordReplay stores what a replay has reached in a row's operation.
func recordReplay(op *api.VolumeOperation, replayed *api.HistorySpan) {
	op.Replay.Span = replayed.Id
	op.Replay.Reached = replayed.To
	op.TakenAt = replayed.To
}

// recordEndOfHistory stores in a failed recovery where its history ends, if the plan could only estimate that, and the
// replay has fallen short. The next plan goes by it, as the same estimate would fail again. replayed may be nil.
func recordEndOfHistory(op *api.VolumeOperation, replayed *api.HistorySpan) {
	planned := op.Replay
	if op.Kind != api.OperationRecover || planned == nil || replayed.GetTo() == nil {
		return
	}
	wasEstimate := planned.Span == "" && planned.Until == nil
	if wasEstimate && replayed.To.AsTime().Before(planned.Promised.AsTime()) {
		recordReplay(op, replayed)
	}
}
