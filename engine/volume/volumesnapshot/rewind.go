package volumesnapshot

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Rewinding returns the snapshots that an automatic rollback is taking a stack's data back to. Until they have become
// the data, no task may write to their volumes, and the rollback doesn't end.
func Rewinding(v state.View, stack string) (due []*api.Volume) {
	if len(v.VolumeSnapshotsOf(stack)) == 0 {
		return nil
	}
	all := Complete(v, stack)
	for _, snap := range all {
		s := snap.Trash.Snapshot
		isOlder := func(c *api.Volume) bool { return c.Trash.Snapshot.OfKey == s.OfKey }
		// The volumes of a rollout go back together, or not at all.
		isInDoubt := func(c *api.Volume) bool { return c.Trash.Snapshot.Rollout == s.Rollout && !isSafe(v, c) }
		if s.ChangedBy != "" && !slices.ContainsFunc(due, isOlder) && !slices.ContainsFunc(all, isInDoubt) &&
			isRollingBack(v, snap) {
			due = append(due, snap)
		}
	}
	return due
}

// isSafe reports whether a snapshot is known to lack only what its release has written.
func isSafe(v state.View, snap *api.Volume) bool {
	s, row := snap.Trash.Snapshot, v.CopyOn(snap.Id, snap.NodeId)
	isSameData := row != nil && row.Key() == s.OfKey && row.Generation < snap.Generation && !row.Busy()
	return s.ServedAt == nil && isSameData && !snap.Missing && !snap.Restored &&
		v.Node(snap.NodeId).GetStatus() == api.NodeUp
}

// isRollingBack reports whether all code that may depend on what has changed since a snapshot is going back.
func isRollingBack(v state.View, snap *api.Volume) bool {
	rel := undecided(v, snap)
	if rel == nil || rel.Phase == api.PhaseRollback {
		return rel != nil
	}
	// A rollout is rolled back before its release is, and would start the old version on the new data.
	follows := state.OnFailure(rel) != api.OnFailureContinue && state.OnFailure(rel) != api.OnFailurePause &&
		v.Stack(rel.Stack).GetStableRelease() > 0
	found := false
	for _, step := range rel.Steps {
		svc := v.Service(spec.ServiceID(rel.Stack, step.Service))
		r := v.Rollout(svc.GetRolloutId())
		names := r.GetRelease() == rel.Number && state.IsNamed(snap, r.Policy.GetSnapshot())
		switch {
		case svc == nil, step.State == "":
		case r.GetRelease() == rel.Number && r.Phase == api.PhaseRollback:
			found = found || names
		case step.Action != api.ActionRollout && step.Action != api.ActionCreate && step.Action != api.ActionRun:
		case !follows, svc.Spec.Mode != api.ModeJob && (names || v.MayWrite(svc, svc.Version, snap)):
			return false
		}
	}
	return found
}

// rewind makes the snapshots that are due the data of their volumes, once nothing of the failed release can write to
// that. It reports whether it did.
func (l *loop) rewind(stack string) bool {
	var rows []*api.Volume
	for _, snap := range Rewinding(l.view, stack) {
		if !isAtRest(l.view, snap) {
			return false
		}
		rows = append(rows, Switch(l.view, snap, "", l.now)...)
	}
	if len(rows) > 0 {
		l.commit(nil, rows...)
	}
	return len(rows) > 0
}

// isAtRest reports whether the tasks that write to a snapshot's volume have ended, and the next ones will have the
// version from before the release.
func isAtRest(v state.View, snap *api.Volume) bool {
	rel, slots := undecided(v, snap), v.CopyOn(snap.Id, snap.NodeId).Slots
	return v.Writer(snap) == nil && !slices.ContainsFunc(slots, func(id string) bool {
		slot := v.Slot(id)
		svc := v.Service(slot.GetServiceId())
		switch step := state.Step(rel, svc.GetName()); {
		case svc == nil || svc.Removed || slot.Removed || !v.MayWrite(svc, slot.Version, snap):
			return false
		case svc.Spec.Mode == api.ModeJob:
			return state.ActiveRun(svc) != nil
		case rel.Phase == api.PhaseRollback && step != nil && step.State != api.StepRestoring &&
			step.State != api.StepRestored:
			return true
		}
		return slot.Version != svc.Version
	})
}

// Switch returns the rows to store so that a snapshot becomes the data of its volume, and the present data goes to the
// trash. The volume must be on the snapshot's node. by is an operator's name, or empty for the engine.
func Switch(v state.View, snap *api.Volume, by string, now time.Time) []*api.Volume {
	old, row := proto.CloneOf(v.CopyOn(snap.Id, snap.NodeId)), proto.CloneOf(snap)
	old.Trash = state.NewTrash(phrase.TrashRewound(snap.Trash.Snapshot.Release), by, now)
	row.Trash, row.Slots, row.PerNode, row.OnRemove = nil, old.Slots, old.PerNode, old.OnRemove
	return []*api.Volume{old, row}
}

// Explain adds to the reason why a release ends, or its rollback is stuck, what has become of the data of the code that
// has gone back. rel may be nil.
func Explain(v state.View, rel *api.Release, reason *api.Phrase) *api.Phrase {
	if rel == nil || isExplained(reason) {
		return reason
	}
	var back, stayed []string
	for _, row := range v.VolumesOf(rel.Stack) {
		t := row.Trash
		if t.GetReasonPhrase().GetCode() == phrase.TrashRewound(0).Code && t.By == "" &&
			!t.At.AsTime().Before(rel.CreatedAt.AsTime()) {
			back = append(back, row.Id)
		}
	}
	for _, snap := range Complete(v, rel.Stack) {
		s := snap.Trash.Snapshot
		wentBack := rel.Phase == api.PhaseRollback || v.Rollout(s.Rollout).GetPhase() == api.PhaseRollback
		if wentBack && undecided(v, snap) == rel && (s.ServedAt != nil || s.ChangedBy != "") &&
			v.CopyOn(snap.Id, snap.NodeId).Key() == s.OfKey {
			stayed = append(stayed, snap.Id)
		}
	}
	if len(back) > 0 {
		reason = phrase.DataWentBack(strings.Join(slices.Compact(back), ", "), reason)
	}
	if len(stayed) > 0 {
		reason = phrase.DataStayed(strings.Join(slices.Compact(stayed), ", "), rel.Stack, reason)
	}
	return reason
}

func isExplained(p *api.Phrase) bool {
	return p.GetCode() == phrase.DataStayed("", "", nil).Code || p.GetCode() == phrase.DataWentBack("", nil).Code ||
		slices.ContainsFunc(p.GetParts(), isExplained)
}
