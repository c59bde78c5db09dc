package simulate

import (
	"errors"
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

// leaderLoop returns the commands that one of the leader's loops proposes now, and when it is due again.
type leaderLoop = func(state.View, time.Time) ([]*api.Command, time.Time)

// volumeLoops are the leader's loops for volumes, as engine/lead.go lists them.
var volumeLoops = []leaderLoop{volume.Next, operation.Next, volumesnapshot.Next}

// runLoops runs each of the leader's loops once, except for the control loop (see pass).
func (w *World) runLoops() (worked bool, err error) {
	w.loopsDue = time.Time{}
	for _, next := range w.leaderLoops() {
		commands, wake := next(w.State.View(), w.Now)
		w.loopsDue = span.Earlier(w.loopsDue, wake)
		for _, c := range commands {
			worked = true
			// A command is stale if its rows have changed since the loop read them. It decides again in the next round.
			if err := w.commit(c); err != nil && !isStale(err) {
				return true, err
			}
		}
	}
	refreshed, err := w.runRefreshLoops()
	return worked || refreshed, err
}

func isStale(err error) bool {
	var refusal *state.Refusal
	return errors.As(err, &refusal) && refusal.Kind == state.Stale
}

// leaderLoops returns the loops that this world needs, in the order in which they run.
func (w *World) leaderLoops() (loops []leaderLoop) {
	managesVolumes := w.managesVolumes()
	if managesVolumes {
		loops = append(loops, volumeLoops...)
	}
	// Volume snapshots are backup runs too, so these loops are needed even without a backup target.
	if managesVolumes || w.targets.planner != nil {
		loops = append(loops, w.nextBackups, w.nextStateBackups)
	}
	loops = append(loops, scale.Wakes)
	if w.Expires {
		loops = append(loops, release.Expire)
	}
	return append(loops, w.Loops...)
}

// managesVolumes reports whether the loops for volumes have anything to do: there are volumes, or the cluster has been
// upgraded from a version without rows of volumes, and the loops have yet to create them (Cluster.VolumesRecorded).
func (w *World) managesVolumes() bool {
	if w.origin != nil && !w.origin.Cluster().GetVolumesRecorded() {
		return false // the engines of the real cluster may be too old to record them
	}
	return w.hasHadVolumes || !w.State.View().Cluster().GetVolumesRecorded()
}
