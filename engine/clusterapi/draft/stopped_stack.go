package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// checkNoStart returns why a stack can't get a release that leaves it stopped, or nil.
func checkNoStart(v state.View, stack string) error {
	switch st := v.Stack(stack); {
	case v.Cluster().GetVersion() < state.CreatesStopped:
		return refusal(Blocked, fmt.Errorf("cannot deploy stack %q with --no-start until all engines run this "+
			"version of orch: `orch upgrade` upgrades them", stack))
	case st.GetRemoved():
		return refusal(Blocked, fmt.Errorf("stack %q is being removed; try again when it is gone", stack))
	case st != nil && !st.Stopped:
		return refusal(Blocked, fmt.Errorf("--no-start needs a new or stopped stack, but %q is running: run "+
			"`orch stack stop %[1]s` first", stack))
	}
	return nil
}

// warnOfStartWithoutRollout says that the new versions with which a draft starts a stopped stack aren't proven. It
// needs Draft.Changes.
func (d *Draft) warnOfStartWithoutRollout(v state.View) {
	st := v.Stack(d.Release.Stack)
	if !st.GetStopped() || st.Removed || d.KeepStopped {
		return
	}
	isNewVersion := func(c *api.Change) bool {
		return c.Kind == api.KindService && (c.Effect == api.EffectRollout || c.Action == api.ChangeCreate)
	}
	if slices.ContainsFunc(d.Changes, isNewVersion) {
		d.warn(fmt.Sprintf("Stack %s is stopped, so the release starts it without a rollout. It runs no `before` or "+
			"`after` jobs, counts as succeeded at once, and isn't rolled back if its tasks fail.", st.Name))
	}
}
