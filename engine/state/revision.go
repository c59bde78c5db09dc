package state

import (
	"orch/engine/api"
	"orch/engine/spec"
)

// Revision returns the revision that tasks of a service's version should have, or nil if they reload no files. proven
// reports whether a release has succeeded with it. A new revision counts from when its step of the release starts, and
// no longer once that has failed.
func (v View) Revision(svc *api.Service, version string) (r *api.Revision, proven bool) {
	if version == svc.GetVersion() {
		if r = spec.Revision(svc.GetSpec().GetTask()); r == nil {
			return nil, true
		}
	}
	switch {
	case version == svc.GetStableVersion():
		stable := spec.Revision(svc.GetStableSpec().GetTask())
		if r == nil || r.Id == stable.GetId() {
			return stable, true
		}
		if is := Step(v.Release(svc.Stack, svc.Release), svc.Name).GetState(); is != api.StepBegun &&
			is != api.StepDone {
			return stable, true
		}
	case r == nil:
		r = spec.Revision(v.Version(svc.GetId(), version).GetTask())
	}
	return r, false
}
