package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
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

// warnOfSkippedStrategies names the services of a stopped stack whose strategies might have run jobs. It needs
// Draft.Changes.
func (d *Draft) warnOfSkippedStrategies(v state.View) {
	st := v.Stack(d.Release.Stack)
	isOnDemand := func(s *api.ServiceSpec) bool { return s.Job.GetOnDemand() }
	if !st.GetStopped() || st.Removed || !slices.ContainsFunc(d.Release.Spec.Services, isOnDemand) {
		return
	}
	for _, c := range d.Changes {
		if c.Kind != api.KindService || c.Effect != api.EffectRollout {
			continue
		}
		if !spec.HasDefaultStrategy(serviceIn(d.Release, c.Name).GetUpdate()) {
			d.warnf("Stack %s is stopped, so service %s starts without its strategy, and without the jobs that only "+
				"the strategy runs.", st.Name, c.Name)
		}
	}
}
