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

// codeHash returns a short hash of the playbook and the parameters that the functions of a stored release come from. r
// may be nil.
func codeHash(v state.View, r *api.Release) string {
	return hashPlaybook(v.Bundle(r.GetBundleHash()), r.GetParamsJson())
}

// codeHash is the same for a draft, whose playbook may not be stored yet.
func (d *Draft) codeHash(v state.View) string {
	return hashPlaybook(cmp.Or(d.bundle, v.Bundle(d.Release.BundleHash)), d.Release.ParamsJson)
}

func hashPlaybook(bundle *api.Bundle, paramsJSON string) string {
	return spec.Hash(&api.Release{BundleHash: spec.PlaybookHash(bundle), ParamsJson: paramsJSON})[:12]
}

// usesOwnFunctions reports whether any service of a stack, which may be nil, uses functions from its playbook.
func usesOwnFunctions(stack *api.StackSpec) bool {
	return slices.ContainsFunc(stack.GetServices(), func(svc *api.ServiceSpec) bool {
		what, _ := ownFunctions(svc)
		return what != ""
	})
}

// functionChanges returns a change for each service whose functions would come from other sources or parameters.
// Callers use it if the specs are equal, because an edit to just a function's body would otherwise not be deployed.
func (d *Draft) functionChanges(v state.View) (all []*api.Change) {
	if !usesOwnFunctions(d.Release.Spec) {
		return nil
	}
	next := d.codeHash(v)
	hashes := map[*api.Release]string{} // a bundle may be large, and many services share it
	for _, svc := range d.Release.Spec.Services {
		what, origin := ownFunctions(svc)
		if what == "" {
			continue
		}
		running := v.FunctionsOf(v.Service(spec.ServiceID(d.Release.Stack, svc.Name)))
		if hashes[running] == "" {
			hashes[running] = codeHash(v, running)
		}
		if old := hashes[running]; old != next {
			all = append(all, &api.Change{
				Action: api.ChangeUpdate, Kind: api.KindService, Name: svc.Name, Effect: api.EffectInPlace,
				Origin: origin, Fields: []*api.FieldChange{{Path: "sources of its " + what, Old: old, New: next}},
			})
		}
	}
	return all
}
