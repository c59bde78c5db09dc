package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// IsRetry reports whether the draft is a playbook's, and would give failing services new attempts. Then it is worth a
// release even if it changes nothing.
func (d *Draft) IsRetry(v state.View) bool {
	return d.isFromPlaybook() && v.NeedsRetry(d.Release.Stack)
}

// rerunWarnings returns a warning for each failed job that a playbook's draft runs again. That is none of its changes.
func (d *Draft) rerunWarnings(v state.View) (warnings []string) {
	if !d.isFromPlaybook() {
		return nil
	}
	for _, s := range d.Release.Spec.Services {
		job := v.Service(spec.ServiceID(d.Release.Stack, s.Name))
		runsWithRelease := s.Mode == api.ModeJob && s.Job.GetSchedule() == "" && !s.Job.GetOnDemand()
		if runsWithRelease && job != nil && state.HasFailedRun(job) {
			warnings = append(warnings, fmt.Sprintf("Job %s has not succeeded, so `orch run` starts it again.", job.Id))
		}
	}
	return warnings
}

// hasStuckRelease reports whether the newest release of a stack failed or is halted, so that the same release
// is a retry.
func hasStuckRelease(v state.View, stack string) bool {
	r := v.Release(stack, v.Stack(stack).GetRelease())
	if o := r.GetOutcome(); o != "" && o != api.OutcomeSucceeded {
		return true
	}
	return slices.ContainsFunc(v.ServicesOf(stack), func(svc *api.Service) bool {
		rollout := v.Rollout(svc.RolloutId)
		if r.GetOutcome() == "" {
			return state.Halted(rollout)
		}
		// The release has succeeded while its stack was stopped, and its jobs have failed at the start.
		return rollout.GetOutcome() == api.OutcomeFailed && rollout.From == nil
	})
}
