package status

import (
	"orch/engine/api"
	"orch/engine/state"
)

// trafficSplit returns how the traffic of a rollout's service is split between its versions now.
func trafficSplit(v state.View, r *api.Rollout) *api.TrafficSplit {
	// Traffic is steered if the strategy has set a percentage. Only the tasks that get new requests are counted.
	set := state.TrafficOf(r)
	split := &api.TrafficSplit{Steered: set.Steered}
	for _, t := range v.TasksOf(r.ServiceId) {
		if state.RotationOf(t) != state.In || (set.Withheld && t.Version == r.ToVersion) {
			continue
		}
		if t.Version == r.ToVersion {
			split.NewTasks++
		} else {
			split.OldTasks++
		}
	}
	switch all := split.OldTasks + split.NewTasks; {
	case all == 0:
		return split
	case split.OldTasks == 0 || split.NewTasks == 0: // one version gets everything, whatever the strategy has set
		split.NewPercent = 100 * split.NewTasks / all
	case set.Steered:
		split.NewPercent, split.MirrorPercent = set.New, set.Mirror
	default: // each task gets the same share
		rounded := (100*split.NewTasks + all/2) / all
		split.NewPercent = min(max(rounded, 1), 99) // a version that gets requests never shows 0%
	}
	split.OldPercent = 100 - split.NewPercent
	return split
}
