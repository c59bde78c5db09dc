package state

import (
	"orch/engine/api"
	"orch/engine/spec"
)

// A revision identifies the secrets and configs that running tasks reload (on_change). They aren't part of the version,
// so a service's spec and its stable spec may have the same version, but different revisions.

// Revision returns the revision that tasks of a service's version should have, or nil if they reload no files. proven
// reports whether a release has succeeded with it. A new revision counts from when its step of the release starts, and
// no longer once that has failed.
func (v View) Revision(svc *api.Service, version string) (r *api.Revision, proven bool) {
	isStable := version == svc.GetStableVersion()
	if version != svc.GetVersion() { // such as the old tasks during a rollout
		if isStable {
			return spec.Revision(svc.GetStableSpec().GetTask()), true
		}
		return spec.Revision(v.Version(svc.GetId(), version).GetTask()), false
	}

	declared := spec.Revision(svc.GetSpec().GetTask())
	if declared == nil {
		return nil, true
	}
	if !isStable {
		return declared, false // a new version starts with its own files
	}
	stable := spec.Revision(svc.GetStableSpec().GetTask())
	if declared.Id == stable.GetId() {
		return stable, true
	}

	// A release has changed only the files, which the running tasks reload during its step.
	step := Step(v.Release(svc.Stack, svc.Release), svc.Name)
	if step.GetState() == api.StepBegun || step.GetState() == api.StepDone {
		return declared, false
	}
	return stable, true
}
