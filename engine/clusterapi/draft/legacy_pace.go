// Legacy: engines up to 0.1.0 (2a761d3) store no pace, and carry out every rollback like an update.

package draft

import (
	"errors"

	"orch/engine/api"
	"orch/engine/state"
)

func lacksPaces(v state.View) bool {
	// The set is 0 until the cluster is created. Store.Propose then uses this engine's own, which has paces.
	commandSet := v.Cluster().GetVersion()
	return commandSet > 0 && commandSet < state.PacesRollbacks
}

// doWithoutPace refuses or warns of a pace that such engines can't follow.
func (d *Draft) doWithoutPace(pace string) error {
	switch pace {
	case api.PaceStrategy:
		return nil // that is what they do anyway
	case api.PaceNow:
		return refusal(Blocked, errors.New("not all engines support --now: leave it out, or finish their upgrade"))
	case api.PacePolicy:
		d.warn("Until all engines are upgraded, a rollback runs strategies and jobs like an update.")
	}
	return nil
}
