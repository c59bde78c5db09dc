// Legacy: releases of 0.3.0 and earlier, whose policies don't say whether their parallelism was set.

package draft

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// keepPolicies leaves out fixed_parallelism while older engines couldn't compare it, and if nothing else has changed
// since an earlier version of orch has deployed the stack. So an unchanged playbook plans no change.
func (d *Draft) keepPolicies(v state.View) {
	isFixed := func(svc *api.ServiceSpec) bool { return svc.Update.GetFixedParallelism() }
	if !slices.ContainsFunc(d.Release.Spec.Services, isFixed) {
		return
	}
	without := proto.CloneOf(d.Release.Spec)
	for _, svc := range without.Services {
		if isFixed(svc) {
			svc.Update.FixedParallelism = false
		}
	}
	if v.Cluster().GetVersion() < state.TrialSet || d.repeatsEarlierDeployment(v, without) {
		d.Release.Spec = without
	}
}

// repeatsEarlierDeployment reports whether the draft, with another spec, is what an earlier version of orch has
// deployed, and so needs no release.
func (d *Draft) repeatsEarlierDeployment(v state.View, stack *api.StackSpec) bool {
	old := Running(v, stack.Name)
	if old == nil || d.NeedsRelease(v) { // the draft has no changes yet, so this asks for the other reasons
		return false
	}
	bundle := v.Bundle(currentRelease(v, v.Stack(stack.Name)).GetBundleHash())
	return !spec.HasAutomatic(bundle) && len(d.volumeNames.Changes(old, stack)) == 0
}
