package volumesnapshot

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Explain extends the reason why a release has ended, or why its rollback is stuck. It adds which volumes have gone
// back with the code, and which have kept their new data. release may be nil. A release may take its reason from a
// rollout that has explained it already, and then nothing is added.
//
// release must be the row in v, not a copy, because it is compared by pointer. Call Explain before the release's
// outcome is committed: afterward, it may no longer find the volumes that have kept their data.
func Explain(v state.View, release *api.Release, reason *api.Phrase) *api.Phrase {
	if release == nil || isExplained(reason) {
		return reason
	}
	if ids := rewoundVolumes(v, release); len(ids) > 0 {
		reason = phrase.DataWentBack(strings.Join(ids, ", "), reason)
	}
	if v.Stack(release.Stack).GetStableRelease() == 0 {
		return reason // no release has worked, so the rollback that DataStayed advises has nothing to return to
	}
	if ids := volumesWithNewData(v, release); len(ids) > 0 {
		reason = phrase.DataStayed(strings.Join(ids, ", "), release.Stack, reason)
	}
	return reason
}

// rewoundVolumes returns the ids of the volumes that the engine has taken back to a snapshot since a release began.
// Their replaced data is in the trash.
func rewoundVolumes(v state.View, release *api.Release) (ids []string) {
	for _, row := range v.VolumesOf(release.Stack) {
		trash := row.Trash
		// Only the code of the phrase is compared, so its argument doesn't matter.
		if trash.GetReasonPhrase().GetCode() != phrase.TrashRewound(0).Code {
			continue
		}
		byEngine := trash.By == ""
		if byEngine && !trash.At.AsTime().Before(release.CreatedAt.AsTime()) {
			ids = append(ids, row.Id)
		}
	}
	return slices.Compact(ids)
}

// volumesWithNewData returns the ids of the volumes that may have changed since their snapshots, and have stayed that
// way although their code has gone back.
func volumesWithNewData(v state.View, release *api.Release) (ids []string) {
	for _, snap := range Complete(v, release.Stack) {
		info := snap.Trash.Snapshot
		// A rollout may go back by itself while its release is still in the forward phase.
		codeWentBack := release.Phase == api.PhaseRollback || v.Rollout(info.Rollout).GetPhase() == api.PhaseRollback
		if !codeWentBack || releaseThatMayNeed(v, snap) != release {
			continue
		}
		// Since the snapshot, a writer may have served clients (ServedAt), or a task of the release could write
		// (ChangedBy).
		mayHaveChanged := info.ServedAt != nil || info.ChangedBy != ""
		// OfKey is the row that was copied. If the node has another row now, or none, the data was replaced or is gone.
		isStillLive := v.CopyOn(snap.Id, snap.NodeId).Key() == info.OfKey
		if mayHaveChanged && isStillLive {
			ids = append(ids, snap.Id)
		}
	}
	return slices.Compact(ids)
}

// isExplained reports whether a reason already contains a result of Explain.
func isExplained(reason *api.Phrase) bool {
	switch reason.GetCode() {
	case phrase.DataStayed("", "", nil).Code, phrase.DataWentBack("", nil).Code:
		return true
	}
	return slices.ContainsFunc(reason.GetParts(), isExplained)
}
