package draft

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A service's spec only has the names of the functions of its alerts and its scaling policy. Their code is in the
// bundle of a release.

// ownFunctions reports whether a service uses functions from its playbook. what is "alerts" or "scaling policy", and
// origin is where that is declared. Both are "" if it uses none.
func ownFunctions(svc *api.ServiceSpec) (what, origin string) {
	if i := slices.IndexFunc(svc.Alerts, func(a *api.AlertSpec) bool { return a.When != "" }); i >= 0 {
		return "alerts", svc.Alerts[i].Origin
	}
	if policy := svc.Autoscale.GetPolicy(); policy != "" && !spec.IsLibrary(policy) {
		return "scaling policy", svc.Autoscale.Origin
	}
	return "", ""
}

// codeOf returns a short hash of the playbook and the parameters that the functions of a release come from. r may be
// nil. unstored is its bundle if the state doesn't have that yet.
func codeOf(v state.View, r *api.Release, unstored *api.Bundle) string {
	playbook := spec.PlaybookHash(cmp.Or(unstored, v.Bundle(r.GetBundleHash())))
	return spec.Hash(&api.Release{BundleHash: playbook, ParamsJson: r.GetParamsJson()})[:12]
}

// functionChanges returns a change for each service whose functions would come from other sources or parameters.
// Callers use it if the specs are equal, because an edit to just a function's body would otherwise not be deployed.
func (d *Draft) functionChanges(v state.View) (all []*api.Change) {
	codes := map[*api.Release]string{} // a bundle may be large, and many services share it
	code := func(r *api.Release, unstored *api.Bundle) string {
		if codes[r] == "" {
			codes[r] = codeOf(v, r, unstored)
		}
		return codes[r]
	}
	for _, svc := range d.Release.Spec.Services {
		what, origin := ownFunctions(svc)
		if what == "" {
			continue
		}
		running := v.FunctionsOf(v.Service(spec.ServiceID(d.Release.Stack, svc.Name)))
		if old, next := code(running, nil), code(d.Release, d.bundle); old != next {
			all = append(all, &api.Change{
				Action: api.ChangeUpdate, Kind: api.KindService, Name: svc.Name, Effect: api.EffectInPlace,
				Origin: origin, Fields: []*api.FieldChange{{Path: "sources of its " + what, Old: old, New: next}},
			})
		}
	}
	return all
}
