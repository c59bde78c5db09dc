package simulate

import (
	"errors"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/control/release"
	"orch/engine/control/scale"
	"orch/engine/state"
	"orch/engine/volume"
	"orch/engine/volume/operation"
	"orch/engine/volume/volumesnapshot"
	"orch/internal/span"
)

// volumeLoops are the leader's loops for volumes, as engine/lead.go lists them.
var volumeLoops = []func(state.View, time.Time) ([]*api.Command, time.Time){
	volume.Next, operation.Next, volumesnapshot.Next,
}

// tend runs each of the volumeLoops once, if the cluster has volumes or has yet to record them, then those for
// backups, the one that wakes services, the expiry of stacks, and w.Loops.
func (w *World) tend() (worked bool, err error) {
	w.volumesWake = time.Time{}
	loops := volumeLoops
	if !w.hasVolumes && w.State.View().Cluster().GetVolumesRecorded() ||
		w.origin != nil && !w.origin.Cluster().GetVolumesRecorded() { // its engines may not be able to
		loops = nil
	}
	if loops != nil || w.targets.planner != nil {
		loops = append(slices.Clip(loops), w.nextBackups, w.nextStates)
	}
	loops = append(slices.Clip(loops), scale.Wakes)
	if w.Expires {
		loops = append(loops, release.Expire)
	}
	for _, next := range append(loops, w.Loops...) {
		commands, wake := next(w.State.View(), w.Now)
		w.volumesWake = span.Earlier(w.volumesWake, wake)
		for _, c := range commands {
			worked = true
			var refusal *state.Refusal
			if err := w.commit(c); err != nil && (!errors.As(err, &refusal) || refusal.Kind != state.Stale) {
				return true, err
			}
		}
	}
	return worked, nil
}

// changeVolumes commits a change, which may be nil.
func (w *World) changeVolumes(c *api.ChangeVolumes) error {
	if c == nil {
		return nil
	}
	return w.commit(volume.Command(c))
}

// Upgrade raises the command set of the cluster to the newest.
func (w *World) Upgrade() error {
	w.CommandSet = 0
	raise := &api.SetCluster{Version: state.CommandSet}
	return w.commit(&api.Command{Kind: &api.Command_SetCluster{SetCluster: raise}})
}
