package draft

import (
	"context"
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
)

// `orch rollback --data` returns volumes to the snapshots that rollouts have taken before they changed anything.
// Suppose that the target is release 3, and that releases 4 and 5 have each taken a snapshot and migrated a database.
// Only the snapshot of release 4 has the data as release 3 left it. If that snapshot is gone, the rollback is refused.
//
// snapshotsFor finds the releases since the stack last ran the target (an absence), picks the oldest snapshot of each
// copy among them, and checks that none is missing or unusable. A snapshot is a row of a volume in the trash.

// RollbackWithData is like Rollback, and also takes volumes back to their snapshots from before the releases that are
// undone. If only the code has gone back so far, number 0 is the release that the stack runs.
func (b *Builder) RollbackWithData(
	ctx context.Context, stack string, number uint64, by string, now time.Time,
) (*Draft, error) {
	v := b.View()
	if st := v.Stack(stack); st != nil && number == 0 {
		if running := currentRelease(v, st); hasOnlyCodeGoneBack(v, st, running) {
			number = running.Number
		} else if target, err := rollbackTarget(v, stack); err == nil {
			number = target // not one that only differs in secrets, as snapshots go by the content
		}
	}
	d, err := b.Rollback(ctx, stack, number)
	if err != nil {
		return nil, err
	}
	target := d.Release.Repeats
	// Rollback has looked for the snapshots too, but has ignored why they can't be used.
	if d.Snapshots, err = snapshotsFor(v, v.Release(stack, target)); err != nil {
		return nil, refusal(Blocked, fmt.Errorf("cannot take the data of stack %q back: %w", stack, err))
	}
	if len(d.Snapshots) == 0 {
		return nil, refusal(Blocked, fmt.Errorf("cannot take the data of stack %q back: no release that this undoes "+
			"has taken a snapshot of a volume of release %d. Leave out --data to roll back only the code",
			stack, target))
	}
	d.Release.CausePhrase = phrase.RollbackData(target)
	// These rows are committed together with the release, and make each snapshot the data of its volume.
	d.dataSwitch = &api.ChangeVolumes{}
	for _, snap := range d.Snapshots {
		d.dataSwitch.Put = append(d.dataSwitch.Put, volumesnapshot.Switch(v, snap, by, now)...)
	}
	return d, nil
}

// hasOnlyCodeGoneBack reports whether a stack has returned to its running release without taking the data back.
func hasOnlyCodeGoneBack(v state.View, st *api.Stack, running *api.Release) bool {
	if hasFailedUpdate(v, st) {
		return true
	}
	// Snapshots for the running release mean that the stack has left it and come back without the data. Unusable
	// snapshots count too: the operator should get their error, not a rollback to an even older release.
	snaps, err := snapshotsFor(v, running)
	return len(snaps) > 0 || err != nil
}

// snapshotsFor returns the snapshots with the data as it was when the stack last stopped running target. It returns
// none if no release of that absence was to take snapshots, and an error if any of them is missing or unusable.
func snapshotsFor(v state.View, target *api.Release) ([]*api.Volume, error) {
	all := absences(v, v.Releases(target.Stack), target)
	if len(all) == 0 {
		return nil, nil
	}
	latest := all[len(all)-1] // the snapshots of earlier ones lack what the target has written since
	snaps := latest.firstSnapshots(v, target)
	takesAny := func(r *api.Release) bool { return len(snapshottedVolumes(r, target)) > 0 }
	if len(snaps) == 0 && !slices.ContainsFunc(latest.releases, takesAny) {
		return nil, nil
	}
	for _, snap := range snaps {
		if err := checkSnapshot(v, snap); err != nil {
			return nil, err
		}
	}
	if err := latest.checkNoneMissing(v, target, snaps); err != nil {
		return nil, err
	}
	if len(snaps) == 0 {
		return nil, fmt.Errorf("there is no snapshot from before release %d: it has expired, was used or purged, or "+
			"was never completed; %s", latest.releases[0].Number, snapshotAdvice)
	}
	return snaps, nil
}

// firstSnapshots returns the first snapshot during an absence of each copy of the volumes that target declares.
func (a *absence) firstSnapshots(v state.View, target *api.Release) (snaps []*api.Volume) {
	declared := spec.Names(target.Spec.Volumes)
	// Complete lists the snapshots of each volume oldest first.
	for _, snap := range volumesnapshot.Complete(v, target.Stack) {
		release := snap.Trash.Snapshot.Release
		if release < a.first || release > a.last || !state.IsNamed(snap, declared) {
			continue
		}
		hasOlder := slices.ContainsFunc(snaps, func(older *api.Volume) bool { return isSameCopy(older, snap) })
		// If the copy itself was removed, there is no data to take back.
		isLiveCopy := func(row *api.Volume) bool { return !row.InTrash() && isSameCopy(row, snap) }
		if !hasOlder && slices.ContainsFunc(v.Copies(snap.Id), isLiveCopy) {
			snaps = append(snaps, snap)
		}
	}
	return snaps
}

// isSameCopy reports whether two rows have the data of the same tasks, at any time. They are on the same node or, if
// the volume has moved, have a slot in common.
func isSameCopy(a, b *api.Volume) bool {
	return a.Id == b.Id && (a.NodeId == b.NodeId ||
		slices.ContainsFunc(a.Slots, func(id string) bool { return slices.Contains(b.Slots, id) }))
}

// snapshottedVolumes returns the volumes of target that the rollouts of a release take snapshots of.
func snapshottedVolumes(r, target *api.Release) (names []string) {
	if volumesnapshot.IsRollback(r) {
		return nil
	}
	for _, step := range r.Steps {
		if step.Action != api.ActionRollout && step.Action != api.ActionCreate {
			continue
		}
		for _, name := range spec.Snapshots(r, spec.Find(r.Spec.Services, step.Service)) {
			isSame := func(vol *api.VolumeSpec) bool { return spec.IsSameVolume(vol.Name, name) }
			isHistory := func(h spec.History) bool { return h.Volume == name } // it never goes back
			if slices.ContainsFunc(spec.Histories(r.Spec), isHistory) {
				continue
			}
			if slices.ContainsFunc(target.Spec.Volumes, isSame) {
				names = append(names, name)
			}
		}
	}
	return names
}

const snapshotAdvice = "`orch volume ls --trash` lists the snapshots, and `orch backup ls` the backups"

// checkNoneMissing returns an error if a snapshot of an absence is gone. A later snapshot can't stand in for it,
// because that already contains what the earlier release has changed.
func (a *absence) checkNoneMissing(v state.View, target *api.Release, snaps []*api.Volume) error {
	for _, r := range a.releases {
		if r.Outcome != api.OutcomeSucceeded {
			continue // it may have taken no snapshot, or have gone back to it
		}
		names := snapshottedVolumes(r, target)
		for _, row := range v.VolumesOf(r.Stack) {
			covers := func(snap *api.Volume) bool {
				return isSameCopy(snap, row) && snap.Trash.Snapshot.Release <= r.Number
			}
			if wasInUseBefore(row, r) && state.IsNamed(row, names) && !slices.ContainsFunc(snaps, covers) {
				return fmt.Errorf("the snapshot of volume %q from before release %d has expired, or was used or "+
					"purged; %s", row.Id, r.Number, snapshotAdvice)
			}
		}
	}
	return nil
}

// wasInUseBefore reports whether a copy has the data of some slots, and that data is older than a release. A row of a
// later generation has replaced another one, so its own age doesn't tell.
func wasInUseBefore(row *api.Volume, r *api.Release) bool {
	if row.InTrash() || !row.Exists || len(row.Slots) == 0 {
		return false
	}
	return row.Generation > 0 || !row.CreatedAt.AsTime().After(r.CreatedAt.AsTime())
}

// checkSnapshot returns an error if a snapshot can't become the data of its volume now.
func checkSnapshot(v state.View, snap *api.Volume) error {
	what := fmt.Sprintf("the snapshot of volume %q from before release %d", snap.Id, snap.Trash.Snapshot.Release)
	switch row := v.CopyOn(snap.Id, snap.NodeId); {
	case v.Node(snap.NodeId) == nil:
		return fmt.Errorf("%s is on node %q, which was removed", what, snap.NodeName)
	case row == nil:
		return fmt.Errorf("%s is on node %q, but the volume has moved since: `orch volume move %s %[2]s` brings it "+
			"back", what, snap.NodeName, snap.Id)
	case v.Node(snap.NodeId).Status != api.NodeUp:
		return fmt.Errorf("%s is on node %q, which is down", what, snap.NodeName)
	case snap.Missing:
		return fmt.Errorf("%s is gone from node %q", what, snap.NodeName)
	case row.Busy():
		return fmt.Errorf("the %s of volume %q is in progress; try again when it has ended",
			volumeop.Of(row.Operation).Noun, row.Id)
	}
	return nil
}
