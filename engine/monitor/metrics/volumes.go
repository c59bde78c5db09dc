package metrics

import (
	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/volume"
)

var (
	volumes = gauge("volumes", "Number of copies of volumes by state: ok, new, missing, unowned, outdated, split, "+
		"mismatched, unreachable, stranded or trash.", "state")
	volumeOperations = gauge("volume_operations",
		"Number of moves, imports, restores and recoveries of volumes that are in progress, by kind and state: "+
			"running or waiting.",
		"kind", "state")
)

func (c *Cluster) volumes(out samples) {
	// Each state is exported even with a count of 0, so that its series doesn't disappear.
	counts := map[string]int{
		api.VolumeOK: 0, api.VolumeNew: 0, api.VolumeMissing: 0, api.VolumeUnowned: 0, api.VolumeOutdated: 0,
		api.VolumeMismatched: 0,
		api.VolumeSplit:      0, api.VolumeUnreachable: 0, api.VolumeStranded: 0, api.VolumeInTrash: 0,
	}
	for _, row := range c.View.Volumes() {
		counts[volume.Diagnose(c.View, row).Condition]++
	}
	for state, n := range counts {
		out.add(volumes, float64(n), state)
	}
	for kind, traits := range volumeop.Kinds {
		if traits.Routine { // backups have their own metrics
			continue
		}
		running, waiting := map[string]bool{}, map[string]bool{} // by id: several rows may have one
		for _, row := range c.View.BusyVolumes() {
			op := row.Operation
			if op.Kind != kind {
				continue
			}
			if op.Wait != nil {
				waiting[op.Id] = true
			} else {
				running[op.Id] = true
			}
		}
		out.add(volumeOperations, float64(len(running)), kind, "running")
		out.add(volumeOperations, float64(len(waiting)), kind, "waiting")
	}
}
