package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// fixesDrains is the command set since which all engines know ServiceSpec.fixed_drain.
const fixesDrains = 13

// postponeFixedDrains leaves out fixed_drain where an earlier version of orch did, so that an unchanged playbook plans
// no change, and a saved plan still applies.
func (d *Draft) postponeFixedDrains(v state.View) {
	if !slices.ContainsFunc(d.Release.Spec.Services, (*api.ServiceSpec).GetFixedDrain) {
		return
	}
	isOld := v.Cluster().GetVersion() < fixesDrains || d.plannedHash != "" && d.plannedHash != d.Hash()
	var same *api.Release
	if st := v.Stack(d.Release.Stack); st != nil && !st.Removed && d.bundle != nil {
		for _, r := range []*api.Release{deployed(v, st.Name, phrase.Run, phrase.RunKeep), current(v, st)} {
			if codeOf(v, r, nil) == codeOf(v, d.Release, d.bundle) {
				same = r
			}
		}
	}
	for _, svc := range d.Release.Spec.Services {
		if was := declared(same, svc.Name); svc.FixedDrain && (isOld || was != nil && !was.FixedDrain) {
			svc.FixedDrain = false
			d.Warnings = append(d.Warnings, fmt.Sprintf(`note: drain = "10s" of %s doesn't limit tasks that are `+
				"scaled away yet. It will once all engines are upgraded and you deploy a changed playbook.", svc.Name))
		}
	}
}
