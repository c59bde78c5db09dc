package backup

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// Next returns the commands that are due for all subjects, and when the next ones are. Unlike a Planner, it knows of no
// change that asks for an early backup of the cluster's state.
func Next(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	var p Planner
	p.lookAtAll(v)
	return p.Next(v, now)
}
