package volumesnapshot

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// maxSnapshots is how many snapshots of each copy of a volume are kept, besides those of a release that hasn't ended.
const maxSnapshots = 3

// Complete returns the snapshots that a stack's releases have taken, oldest first for each volume. Those of an earlier
// stack of that name are left out: their numbers mean other releases.
func Complete(v state.View, stack string) []*api.Volume {
	st := v.Stack(stack)
	return slices.DeleteFunc(v.VolumeSnapshotsOf(stack), func(snap *api.Volume) bool {
		return !isComplete(snap) || st == nil || snap.CreatedAt.AsTime().Before(v.NumberedSince(st))
	})
}

// undecided returns the release that may still be rolled back to before a snapshot, or nil: the snapshot's own one or,
// if that was superseded, the one that has taken its place.
func undecided(v state.View, snap *api.Volume) *api.Release {
	st := v.Stack(snap.Stack())
	if st == nil || snap.CreatedAt.AsTime().Before(v.NumberedSince(st)) {
		return nil
	}
	for _, r := range v.Releases(st.Name) {
		switch {
		case r.Number < snap.Trash.Snapshot.Release:
		case r.Number <= st.StableRelease:
			return nil
		case r.Outcome == "", r.Outcome == api.OutcomePaused && r.Number == st.Release:
			return r
		case r.Outcome != api.OutcomeSuperseded && r.Outcome != api.OutcomePaused:
			return nil
		}
	}
	return nil
}

// retain sets when the snapshots of a stack expire.
func (l *loop) retain(stack string) {
	type copyOn struct{ id, node string }
	newer := map[copyOn]int{}
	for _, snap := range slices.Backward(l.view.VolumeSnapshotsOf(stack)) {
		if !isComplete(snap) || snap.Restored { // the state may have forgotten that it has become the volume's data
			continue
		}
		until, at := snap.Trash.Until, copyOn{snap.Id, snap.NodeId}
		switch newer[at]++; {
		case undecided(l.view, snap) != nil:
			until = nil
		case newer[at] > maxSnapshots && (until == nil || until.AsTime().After(l.now)):
			until = timestamppb.New(l.now)
		case until == nil:
			until = timestamppb.New(l.now.Add(state.TrashFor))
		}
		if until != snap.Trash.Until {
			snap = proto.CloneOf(snap)
			snap.Trash.Until = until
			l.commit(nil, snap)
		}
	}
}
