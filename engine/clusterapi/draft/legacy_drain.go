// Legacy: specs and saved plans of 0.1.0, which have no fixed_drain.

package draft

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// A spec has a drain of 10s both if the playbook sets that value and if it sets none. ServiceSpec.fixed_drain tells the
// two apart, because only a drain that was set also limits tasks that are scaled away. Earlier versions of orch didn't
// have that field, so the same playbook would give another spec after an upgrade.

// fixesDrains is the command set since which all engines know ServiceSpec.fixed_drain.
const fixesDrains = 13

// postponeFixedDrains leaves out fixed_drain where an earlier version of orch did, so that an unchanged playbook plans
// no change, and a saved plan still applies. If the spec still differs from that plan, Builder.Check refuses it as
// stale.
func (d *Draft) postponeFixedDrains(v state.View) {
	if !slices.ContainsFunc(d.Release.Spec.Services, (*api.ServiceSpec).GetFixedDrain) {
		return
	}
	hasOldEngines := v.Cluster().GetVersion() < fixesDrains
	differsFromPlan := d.differsFromSavedPlan() // an earlier version may have saved it
	samePlaybook := d.releaseOfSamePlaybook(v)
	for _, svc := range d.Release.Spec.Services {
		if !svc.FixedDrain {
			continue
		}
		old := serviceIn(samePlaybook, svc.Name)
		wasDeployedWithout := old != nil && !old.FixedDrain
		if hasOldEngines || differsFromPlan || wasDeployedWithout {
			svc.FixedDrain = false
			d.warnf(`note: drain = "10s" of %s doesn't limit tasks that are `+
				"scaled away yet. It will once all engines are upgraded and you deploy a changed playbook.", svc.Name)
		}
	}
}

// releaseOfSamePlaybook returns the current release, or else the last one from a playbook, if it has the draft's
// playbook and parameters. Otherwise it returns nil. The two differ after a rollback, when an operator may deploy
// either playbook again without having changed it.
func (d *Draft) releaseOfSamePlaybook(v state.View) *api.Release {
	st := v.Stack(d.Release.Stack)
	if st == nil || st.Removed || !d.isFromPlaybook() {
		return nil
	}
	for _, r := range []*api.Release{currentRelease(v, st), lastDeployment(v, st.Name)} {
		if codeHash(v, r) == d.codeHash(v) {
			return r
		}
	}
	return nil
}
