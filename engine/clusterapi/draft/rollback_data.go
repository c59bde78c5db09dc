package draft

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
)

// RollbackWithData is like Rollback, and also takes volumes back to their snapshots from before the releases that are
// undone. If only the code has gone back so far, number 0 is the release that the stack runs.
func (b *Builder) RollbackWithData(
	ctx context.Context, stack string, number uint64, by string, now time.Time,
) (*Draft, error) {
	v := b.View()
	if st := v.Stack(stack); st != nil && number == 0 {
		runs := current(v, st)
		hasStayed := runs.Number != st.Release && v.Release(stack, st.Release).GetPace() == "" // an update has failed
		// An error doesn't make it go further back than the operator expects.
		if snaps, err := snapshotsFor(v, runs); len(snaps) > 0 || err != nil || hasStayed {
			number = runs.Number
		}
	}
	d, err := b.Rollback(ctx, stack, number)
	if err != nil {
		return nil, err
	}
	target := d.Release.Repeats
	if d.Snapshots, err = snapshotsFor(v, v.Release(stack, target)); err != nil {
		return nil, refusal(Blocked, fmt.Errorf("cannot take the data of stack %q back: %w", stack, err))
	}
	if len(d.Snapshots) == 0 {
		return nil, refusal(Blocked, fmt.Errorf("cannot take the data of stack %q back: no release that this undoes "+
			"has rollout(snapshot = [...]) for a volume of release %d. Leave out --data to roll back only the code",
			stack, target))
	}
	d.Release.CausePhrase, d.switched = phrase.RollbackData(target), &api.ChangeVolumes{}
	for _, snap := range d.Snapshots {
		d.switched.Put = append(d.switched.Put, volumesnapshot.Switch(v, snap, by, now)...)
	}
	return d, nil
}

// absence is a range of releases, from first to last, during which a stack has run something else than a release.
type absence struct {
	first, last uint64
	releases    []*api.Release // those that are kept
}

// stillAbsent is the last release of an absence that hasn't ended.
const stillAbsent = math.MaxUint64

// absences returns the times during which a stack has left what a release declares, oldest first.
func absences(v state.View, releases []*api.Release, target *api.Release) (all []*absence) {
	declared := declares(v, target)
	var runs, isStable bool
	var previous uint64
	for _, r := range releases {
		same := declares(v, r) == declared && r.Outcome != api.OutcomeRolledBack
		if n := len(all); n > 0 && (runs || same) {
			all[n-1].last = min(all[n-1].last, previous)
		}
		if runs && !same {
			all = append(all, &absence{first: previous + 1, last: stillAbsent})
		}
		if n := len(all); n > 0 && r.Number <= all[n-1].last {
			all[n-1].releases = append(all[n-1].releases, r)
		}
		if r.Outcome == api.OutcomeSucceeded || state.TakesDataBack(r) {
			isStable = same
		}
		if runs, previous = same, r.Number; r.Outcome == api.OutcomeRolledBack {
			runs = isStable
		}
	}
	return all
}

// snapshotsFor returns the snapshots that have the data which a release has last run on, before it was last left. It
// returns none if no release with snapshots has followed then, and an error unless all of them can be used.
func snapshotsFor(v state.View, target *api.Release) ([]*api.Volume, error) {
	all := absences(v, v.Releases(target.Stack), target)
	if len(all) == 0 {
		return nil, nil
	}
	a := all[len(all)-1] // the snapshots of earlier ones lack what the target has written since
	snaps := a.oldest(v, target)
	takesAny := func(r *api.Release) bool { return len(snapshotted(r, target)) > 0 }
	if len(snaps) == 0 && !slices.ContainsFunc(a.releases, takesAny) {
		return nil, nil
	}
	for _, snap := range snaps {
		if err := checkSnapshot(v, snap); err != nil {
			return nil, err
		}
	}
	if err := a.checkWhole(v, target, snaps); err != nil {
		return nil, err
	}
	return snaps, nil
}

// oldest returns the first snapshot during an absence of each copy of the volumes that target declares.
func (a *absence) oldest(v state.View, target *api.Release) (snaps []*api.Volume) {
	declared := spec.Names(target.Spec.Volumes)
	for _, snap := range volumesnapshot.Complete(v, target.Stack) {
		isOlder := func(c *api.Volume) bool { return isSameCopy(c, snap) }
		isLive := func(c *api.Volume) bool { return !c.InTrash() && isSameCopy(c, snap) }
		if n := snap.Trash.Snapshot.Release; n >= a.first && n <= a.last && state.IsNamed(snap, declared) &&
			!slices.ContainsFunc(snaps, isOlder) && slices.ContainsFunc(v.Copies(snap.Id), isLive) {
			snaps = append(snaps, snap)
		}
	}
	return snaps
}

// isSameCopy reports whether two rows have the data of the same tasks, at any time.
func isSameCopy(a, b *api.Volume) bool {
	return a.Id == b.Id && (a.NodeId == b.NodeId ||
		slices.ContainsFunc(a.Slots, func(id string) bool { return slices.Contains(b.Slots, id) }))
}

// snapshotted returns the volumes of target that the rollouts of a release take snapshots of.
func snapshotted(r, target *api.Release) (names []string) {
	for _, step := range r.Steps {
		if volumesnapshot.IsRollback(r) || step.Action != api.ActionRollout && step.Action != api.ActionCreate {
			continue
		}
		for _, name := range spec.Find(r.Spec.Services, step.Service).GetUpdate().GetSnapshot() {
			isSame := func(vol *api.VolumeSpec) bool { return spec.IsSameVolume(vol.Name, name) }
			if slices.ContainsFunc(target.Spec.Volumes, isSame) {
				names = append(names, name)
			}
		}
	}
	return names
}

// checkWhole returns an error if a snapshot of an absence is gone. A later one has what its release has changed, so it
// can't stand in. A release that didn't succeed may have taken none, or have gone back to it.
func (a *absence) checkWhole(v state.View, target *api.Release, snaps []*api.Volume) error {
	const advice = "`orch volume ls --trash` lists the snapshots, and `orch backup ls` the backups"
	for _, r := range a.releases {
		for _, row := range v.VolumesOf(r.Stack) {
			isNewer := row.Generation == 0 && row.CreatedAt.AsTime().After(r.CreatedAt.AsTime())
			covers := func(snap *api.Volume) bool {
				return isSameCopy(snap, row) && snap.Trash.Snapshot.Release <= r.Number
			}
			if r.Outcome == api.OutcomeSucceeded && !row.InTrash() && row.Exists && len(row.Slots) > 0 && !isNewer &&
				state.IsNamed(row, snapshotted(r, target)) && !slices.ContainsFunc(snaps, covers) {
				return fmt.Errorf("the snapshot of volume %q from before release %d has expired, or was used or "+
					"purged; %s", row.Id, r.Number, advice)
			}
		}
	}
	if len(snaps) == 0 {
		return fmt.Errorf("there is no snapshot from before release %d: it has expired, was used or purged, or was "+
			"never completed; %s", a.releases[0].Number, advice)
	}
	return nil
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
