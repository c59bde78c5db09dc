package volume

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// Next returns the changes of rows that are due, and when the next ones are. It is a loop of the leader.
func Next(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	return next(v, now, true)
}

// NextWithoutExpiry is Next for a clock that may be wrong: nothing leaves the trash because its time is up.
func NextWithoutExpiry(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	return next(v, now, false)
}

func next(v state.View, now time.Time, mayExpire bool) (commands []*api.Command, wake time.Time) {
	if !v.Cluster().GetVolumesRecorded() {
		return Migrate(v), time.Time{}
	}
	// Hosts that have returned get their rows back first. Both steps may change the same rows, so expiry waits for the
	// next call.
	if commands := recognize(v, now); len(commands) > 0 {
		return commands, time.Time{}
	}
	return expire(v, now, mayExpire)
}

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
