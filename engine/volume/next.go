package volume

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// Next returns the changes of rows that are due, and when the next ones are. It is a loop of the leader.
func Next(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	return next(v, now, clockTrusted)
}

// NextWithoutExpiry is Next for a clock that may be wrong: nothing leaves the trash because its time is up.
func NextWithoutExpiry(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	return next(v, now, clockMayBeWrong)
}

// clockTrust says whether data may be deleted because of the time.
type clockTrust int

const (
	clockMayBeWrong clockTrust = iota
	clockTrusted
)

func next(v state.View, now time.Time, clock clockTrust) (commands []*api.Command, wake time.Time) {
	if !v.Cluster().GetVolumesRecorded() {
		return Migrate(v), time.Time{}
	}
	// Hosts that have returned get their rows back first. Both steps may change the same rows, so expiry waits for the
	// next call.
	if commands := recognize(v, now); len(commands) > 0 {
		return commands, time.Time{}
	}
	return expire(v, now, clock)
}
