package volumesnapshot

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// A snapshot is a row in the trash. It has no expiry while its release may still be rolled back. After that it stays
// for state.TrashFor, or until its copy has maxSnapshots newer ones. This file only sets Trash.Until, and package
// volume purges.

// maxSnapshots is how many snapshots of each copy of a volume are kept. Those that a rollback may still need count
// toward it, but stay even if they exceed it.
const maxSnapshots = 3

// maxDefaultSnapshots applies instead if no policy asks for them, so that frequent releases don't fill the disk.
const maxDefaultSnapshots = 1

// Complete returns the snapshots that a stack's releases have taken, oldest first for each volume.
func Complete(v state.View, stack string) (complete []*api.Volume) {
	st := v.Stack(stack)
	for _, snap := range v.VolumeSnapshotsOf(stack) {
		// An earlier release of orch may have taken a snapshot of a history, which no rollback may shorten.
		if isComplete(snap) && belongsTo(v, snap, st) && v.HistoryIn(snap.Id) == nil {
			complete = append(complete, snap)
		}
	}
	return complete
}

// belongsTo reports whether a snapshot is of a stack, which may be nil, and not of an earlier one with that name. The
// release numbers of such a snapshot would mean other releases.
func belongsTo(v state.View, snap *api.Volume, stack *api.Stack) bool {
	return stack != nil && !snap.CreatedAt.AsTime().Before(v.NumberedSince(stack))
}

// releaseThatMayNeed returns the release whose rollback could still need a snapshot, or nil. That is the snapshot's own
// release or, if that was superseded, the one that has taken its place. For example, release 5 takes a snapshot, and
// release 6 supersedes it. If 6 fails, the stack returns to the stable release 4, which needs the snapshot from before
// 5.
func releaseThatMayNeed(v state.View, snap *api.Volume) *api.Release {
	stack := v.Stack(snap.Stack())
	if !belongsTo(v, snap, stack) {
		return nil
	}
	for _, release := range v.Releases(stack.Name) { // oldest first
		if release.Number < snap.Trash.Snapshot.Release {
			continue
		}
		if release.Number <= stack.StableRelease {
			return nil // no automatic rollback goes back further than the stable release
		}
		isPaused := release.Outcome == api.OutcomePaused
		wasOvertaken := release.Outcome == api.OutcomeSuperseded || (isPaused && release.Number != stack.Release)
		if wasOvertaken {
			continue
		}
		if release.Outcome == "" || isPaused {
			return release
		}
		return nil // the release has ended for good
	}
	return nil
}

// retain sets when the snapshots of a stack expire.
func (l *loop) retain(stack string) {
	type copyOn struct{ id, node string }
	newer := map[copyOn]int{} // how many snapshots of each copy the loop has seen, starting with the newest
	// The rows are sorted by key, and a volume's later rows have higher numbers.
	for _, snap := range slices.Backward(l.view.VolumeSnapshotsOf(stack)) {
		if !isComplete(snap) {
			continue
		}
		if snap.Restored {
			continue // a restored state may have forgotten that it has become the volume's data, so it never expires
		}
		of := copyOn{snap.Id, snap.NodeId}
		until := l.expiryOf(snap, newer[of])
		newer[of]++
		if !proto.Equal(until, snap.Trash.Until) {
			snap = proto.CloneOf(snap)
			snap.Trash.Until = until
			l.storeRows(snap)
		}
	}
}

// expiryOf returns when a snapshot expires, or nil for not yet. newer is how many later ones its copy has.
func (l *loop) expiryOf(snap *api.Volume, newer int) *timestamppb.Timestamp {
	if releaseThatMayNeed(l.view, snap) != nil {
		return nil
	}
	until := snap.Trash.Until
	if until == nil { // its release has just ended
		until = timestamppb.New(l.now.Add(state.TrashFor))
	}
	if newer >= l.limitOf(snap) && until.AsTime().After(l.now) {
		return timestamppb.New(l.now)
	}
	return until
}

// limitOf returns how many snapshots of a volume's copy are kept.
func (l *loop) limitOf(snap *api.Volume) int {
	r := l.view.Release(snap.Stack(), snap.Trash.Snapshot.Release)
	// After a failure, the next snapshot may only have what that release has damaged.
	if r.GetOutcome() == api.OutcomeSucceeded && state.IsNamed(snap, r.Snapshots) {
		return maxDefaultSnapshots
	}
	return maxSnapshots
}
