package state

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// VersionSource returns the code of a version of a service, according to the releases before a number, or nil. Several
// may declare that version, and the newest one that succeeded has the last word.
func (v View) VersionSource(stack, service, version string, before uint64) (source *api.Source) {
	for _, r := range slices.Backward(v.Releases(stack)) {
		s := spec.Find(r.Spec.GetServices(), service)
		if r.Number >= before || r.Source == nil || s == nil || spec.Version(s.Task) != version {
			continue
		}
		if r.Outcome == api.OutcomeSucceeded {
			return spec.ServiceSource(r.Source, service)
		}
		source = cmp.Or(source, spec.ServiceSource(r.Source, service))
	}
	return source
}
