// Legacy: engines and agents from before 0.1.0 (5521930), which know no rows of volumes.

package volume

import (
	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// Migrate returns commands that give the volumes of an older release their rows, once all engines know rows. It has to
// be called until it returns none: Cluster.volumes_recorded is set together with the last rows.
func Migrate(v state.View) []*api.Command {
	if c := v.Cluster(); c.GetVolumesRecorded() || c.GetVersion() < state.RecordsVolumes {
		return nil
	}
	c := &api.ChangeVolumes{}
	for _, st := range v.Stacks() {
		c.Put = append(c.Put, place.Unrecorded(v, st.Name)...)
	}
	if len(c.Put) > maxBatch {
		return batches(c) // the next call finds fewer rows
	}
	c.Recorded = true
	return []*api.Command{Command(c)}
}

// HasOldAgent reports whether a row is on a node whose agent is too old to know rows, and so keeps no trash.
func HasOldAgent(v state.View, row *api.Volume) bool {
	n := v.Node(row.NodeId)
	return n != nil && !state.KnowsRows(n)
}
