package operation

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
	"orch/engine/volume/place"
)

// A node has only one live copy of a volume, so a move normally refuses a target that has one. But a drain must not be
// stuck because every other node has an unused copy, as after a service was scaled down. Move then displaces one.

// holdsUpDrain reports whether a group has data in use on a node that is being drained.
func holdsUpDrain(v state.View, g group) bool {
	return v.Node(g.rows[0].NodeId).GetAvailability() == api.NodeDrain &&
		slices.ContainsFunc(g.rows, func(row *api.Volume) bool { return !volume.IsUnused(v, row) })
}

// isDisplaceable reports whether a copy can make way for another one.
func isDisplaceable(v state.View, row *api.Volume) bool {
	if row.Kind != api.VolumeManaged || !volume.IsUnused(v, row) { // only managed volumes have a trash
		return false
	}
	// A missing copy has nothing to lose. Other faults, such as an outdated copy, need an operator's decision.
	return row.Missing || place.Fault(v, row) == nil
}

// displace puts the target's own copies into the trash as a move starts. Nobody gave them up, so they never expire.
func (s *Started) displace(v state.View, now time.Time) {
	for _, row := range s.Rows {
		op := row.Operation
		if old := v.CopyOn(row.Id, op.Target); old != nil {
			old = proto.CloneOf(old)
			old.Trash = state.NewTrash(phrase.TrashReplaced(op.Generation, old.NodeName), op.By, now)
			old.Trash.Until = nil
			s.Displaced = append(s.Displaced, old)
		}
	}
	s.Change.Put = slices.Concat(s.Displaced, s.Rows)
}
