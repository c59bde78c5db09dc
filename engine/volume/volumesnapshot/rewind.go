package volumesnapshot

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A rewind takes a volume's data back to its snapshot in an automatic rollback. For example, the new version of db
// migrates its files, and crashes before it is ever ready. The old version needs the old files, and no client's write
// is lost by going back. Apply records the evidence in the snapshot:
//
//   - ChangedBy is a task of the release that could write to the volume. Without one, there is nothing to undo.
//   - ServedAt is set once a writer may have served clients. From then on, only an operator may take the data back.
//
// A rewind has two stages. While Rewinding returns a snapshot, the control loop stops the volume's writers and starts
// no new ones. Once they have ended, Next swaps the snapshot with the live row, which OfKey names. A writer's
// last report may still set ServedAt, and so call the rewind off.

// Rewinding returns the snapshots that an automatic rollback is taking a stack's data back to. Until they have become
// the data, no task may write to their volumes, and the rollback doesn't end.
func Rewinding(v state.View, stack string) (rewinding []*api.Volume) {
	if len(v.VolumeSnapshotsOf(stack)) == 0 {
		return nil
	}
	all := Complete(v, stack) // oldest first for each volume
	for _, snap := range all {
		info := snap.Trash.Snapshot
		if info.ChangedBy == "" {
			continue // no task of the release could write to the volume, so there is nothing to undo
		}
		isOfSameCopy := func(other *api.Volume) bool { return other.Trash.Snapshot.OfKey == info.OfKey }
		if slices.ContainsFunc(rewinding, isOfSameCopy) {
			continue // the copy goes back to an older snapshot
		}
		if canRewindToAll(v, all, info.Rollout) && isRollingBack(v, snap) {
			rewinding = append(rewinding, snap)
		}
	}
	return rewinding
}

// canRewindToAll reports whether all snapshots that one rollout has taken can be rewound to. If one volume has to keep
// its new data, the others keep theirs too.
func canRewindToAll(v state.View, snaps []*api.Volume, rollout string) bool {
	for _, snap := range snaps {
		if snap.Trash.Snapshot.Rollout == rollout && !canRewindTo(v, snap) {
			return false
		}
	}
	return true
}

// canRewindTo reports whether a snapshot can be used, and is known to lack only what its release has written.
func canRewindTo(v state.View, snap *api.Volume) bool {
	info := snap.Trash.Snapshot
	if info.ServedAt != nil {
		return false // clients may have written since
	}
	if snap.Restored {
		return false // a restored state may have forgotten that they did
	}
	if snap.Missing || v.Node(snap.NodeId).GetStatus() != api.NodeUp {
		return false
	}
	// The live copy must be the one that was copied. An undelete makes another row the live one. An import or a restore
	// keeps the row, but gives it a generation above all earlier ones, including the snapshot's.
	row := v.CopyOn(snap.Id, snap.NodeId)
	isSameData := row != nil && row.Key() == info.OfKey && row.Generation < snap.Generation
	return isSameData && !row.Busy()
}

// isRollingBack reports whether all code that may depend on what has changed since a snapshot is going back.
func isRollingBack(v state.View, snap *api.Volume) bool {
	release := releaseThatMayNeed(v, snap)
	if release == nil {
		return false
	}
	if release.Phase == api.PhaseRollback {
		return true
	}
	// The release is still going forward, but one of its rollouts may already be rolling back, and would start the old
	// version on the new data. So the data goes back now if such a rollout has asked for the snapshot, and no other
	// service that the release has reached needs the new data.
	isOldDataNeeded := false
	for _, step := range release.Steps {
		switch dataNeededBy(v, release, step, snap) {
		case newData:
			return false
		case oldData:
			isOldDataNeeded = true
		}
	}
	return isOldDataNeeded
}

// neededData says whether a service needs a volume as it is now, or as it was at its snapshot.
type neededData int

const (
	eitherData neededData = iota
	oldData
	newData
)

// dataNeededBy returns what the service of a step needs, in a release that is still going forward.
func dataNeededBy(v state.View, release *api.Release, step *api.ReleaseStep, snap *api.Volume) neededData {
	svc := v.Service(spec.ServiceID(release.Stack, step.Service))
	if svc == nil || step.State == "" {
		return eitherData // the service is gone, or the release hasn't reached it
	}
	rollout := v.Rollout(svc.RolloutId)
	isOfRelease := rollout.GetRelease() == release.Number
	isGoingBack := isOfRelease && rollout.Phase == api.PhaseRollback
	askedForSnapshot := isOfRelease && state.IsNamed(snap, rollout.Policy.GetSnapshot())
	switch {
	case isGoingBack && askedForSnapshot:
		return oldData
	case isGoingBack, !startsNewCode(step):
		return eitherData
	case !rollsBackOnFailure(v, release):
		return newData // this service will keep its new version
	case svc.Spec.Mode == api.ModeJob:
		// A job, such as the migration itself, only uses the data during a run. The control loop ends that run for the
		// rewind, and begins no other meanwhile.
		return eitherData
	case askedForSnapshot, v.MayWrite(svc, svc.Version, snap):
		return newData // its new version uses the data until the whole release is rolled back
	}
	return eitherData
}

func startsNewCode(step *api.ReleaseStep) bool {
	return step.Action == api.ActionRollout || step.Action == api.ActionCreate || step.Action == api.ActionRun
}

// rollsBackOnFailure reports whether a release is rolled back as a whole once one of its rollouts has failed.
func rollsBackOnFailure(v state.View, release *api.Release) bool {
	switch state.OnFailure(release) {
	case api.OnFailureContinue, api.OnFailurePause:
		return false
	default:
		return !v.IsColdStart(release) // otherwise there is nothing to go back to
	}
}

// rewoundRows returns the rows that make the snapshots of Rewinding the data of their volumes. It returns none while
// the failed release can still write to one of them, because all volumes go back in one entry.
func rewoundRows(v state.View, stack string, now time.Time) (rows []*api.Volume) {
	const byEngine = ""
	for _, snap := range Rewinding(v, stack) {
		if !isAtRest(v, snap) {
			return nil
		}
		rows = append(rows, Switch(v, snap, byEngine, now)...)
	}
	return rows
}

// isAtRest reports whether the tasks that write to a snapshot's volume have ended, and the next ones will have the
// version from before the release. snap is from Rewinding, so its release and its live copy exist.
func isAtRest(v state.View, snap *api.Volume) bool {
	if v.Writer(snap) != nil { // of the live copy on the snapshot's node
		return false
	}
	release := releaseThatMayNeed(v, snap)
	for _, slot := range v.CopyOn(snap.Id, snap.NodeId).Slots {
		if mayStartNewWriter(v, v.Slot(slot), release, snap) {
			return false
		}
	}
	return true
}

// mayStartNewWriter reports whether a slot, which may be nil, could still start a task of a failed release that writes
// to a snapshot's volume.
func mayStartNewWriter(v state.View, slot *api.Slot, release *api.Release, snap *api.Volume) bool {
	if state.SlotRoleOf(slot).IsRemoved() {
		return false
	}
	svc := v.Service(slot.ServiceId)
	if svc == nil || svc.Removed || !v.MayWrite(svc, slot.Version, snap) {
		return false
	}
	if svc.Spec.Mode == api.ModeJob {
		return state.ActiveRun(svc) != nil // a job only starts tasks during a run
	}
	if step := state.Step(release, svc.Name); step != nil && release.Phase == api.PhaseRollback {
		if step.State != api.StepRestoring && step.State != api.StepRestored {
			return true // the release's rollback has yet to reach this service
		}
	}
	return slot.Version != svc.Version // the service has its old version back, but the slot may not
}

// Switch returns the rows to store so that a snapshot becomes the data of its volume, and the present data goes to the
// trash. The volume must be on the snapshot's node. by is an operator's name, or empty for the engine.
func Switch(v state.View, snap *api.Volume, by string, now time.Time) []*api.Volume {
	old := proto.CloneOf(v.CopyOn(snap.Id, snap.NodeId))
	old.Trash = state.NewTrash(phrase.TrashRewound(snap.Trash.Snapshot.Release), by, now)

	row := proto.CloneOf(snap)
	row.Trash = nil
	row.Slots = old.Slots
	row.PerNode = old.PerNode
	row.OnRemove = old.OnRemove
	return []*api.Volume{old, row}
}
