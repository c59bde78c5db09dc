package draft

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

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

// checkSkippedStrategies refuses a new version in a stopped stack if its strategy might have run a job. Without tasks
// to replace, the strategy is skipped, and the version would start without its migration. old is what the stack has.
func (d *Draft) checkSkippedStrategies(v state.View, old *api.StackSpec) error {
	st := v.Stack(d.Release.Stack)
	if !st.GetStopped() || st.Removed {
		return nil
	}
	isRotation := !d.isFromPlaybook() && len(d.newSecrets) > 0
	if d.isRollback || isRotation {
		return nil // neither brings a version that needs a migration
	}
	for _, svc := range d.Release.Spec.Services {
		before := spec.Find(old.GetServices(), svc.Name)
		if before != nil && isNewVersion(before.Task, svc.Task) && mayRunJob(d.Release.Spec, svc.Update) {
			return refusal(Blocked, fmt.Errorf("cannot update service %q while its stack is stopped, because that "+
				"would skip its strategy and the jobs that it runs: run `orch stack start %s` first",
				svc.Name, st.Name))
		}
	}
	return nil
}

// mayRunJob reports whether the strategy of a policy may run one of a stack's jobs. The library's strategies only
// run the jobs that their parameters name.
func mayRunJob(stack *api.StackSpec, p *api.RolloutPolicy) bool {
	if spec.HasDefaultStrategy(p) {
		return false
	}
	isFromLibrary := strings.HasPrefix(p.Strategy, "@orch//")
	return slices.ContainsFunc(stack.Services, func(job *api.ServiceSpec) bool {
		if !job.Job.GetOnDemand() {
			return false
		}
		if strings.Contains(p.ParamsJson, strconv.Quote(job.Name)) {
			return true
		}
		return !isFromLibrary && !hasOtherPurpose(stack, job.Name) // its code may name any job
	})
}

// hasOtherPurpose reports whether a stack runs a job around a rollout, for a backup or for its events.
func hasOtherPurpose(stack *api.StackSpec, job string) bool {
	surroundsRollout := func(s *api.ServiceSpec) bool {
		return slices.Contains(s.Update.GetBefore(), job) || slices.Contains(s.Update.GetAfter(), job)
	}
	return slices.ContainsFunc(stack.Services, surroundsRollout) ||
		slices.ContainsFunc(stack.Volumes, func(v *api.VolumeSpec) bool { return v.Backup.GetVerify() == job }) ||
		slices.ContainsFunc(stack.Notify, func(n *api.NotifySpec) bool { return n.Job && n.Name == job })
}
