package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// IsDeploy reports whether a release, which may be nil, was deployed from a playbook, and not made of an earlier one.
// Apply depends on it, so its result for an existing command set must never change.
func IsDeploy(r *api.Release) bool {
	code := phrase.CauseOf(r).GetCode()
	return code == phrase.Run.Code || code == phrase.RunKeep.Code
}

// IsNewVersion reports whether a release, which may be nil, brings other code or settings, so that `orch rollback`
// undoes it. That command goes past scales, restarts and rotations.
func IsNewVersion(r *api.Release) bool {
	isUpdate := phrase.CauseOf(r).GetCode() == phrase.Update("", "").Code
	return IsDeploy(r) || IsRefresh(r) || isUpdate
}

// KeepsVersion reports whether a release, which may be nil, only scales or restarts services or rotates a secret.
func KeepsVersion(r *api.Release) bool {
	switch phrase.CauseOf(r).GetCode() {
	case phrase.Scale(nil).Code, phrase.Restart("").Code, phrase.RotateSecret("").Code:
		return true
	}
	return false
}

// OwnSource returns the source (commit and message) to show next to a release, or nil if there is nothing to show. A
// release such as a scale or a rollback copies the source of an earlier deploy. The commit is still right then, but the
// message was about that deploy, so it is left out.
func OwnSource(r *api.Release) *api.Source {
	if r.Source == nil {
		return nil
	}
	s := proto.CloneOf(r.Source)
	s.Untracked = nil // only later deployments need these names, and webhooks shouldn't get them
	if IsDeploy(r) {
		return s
	}
	s.Message = ""
	for _, own := range s.Services {
		own.Message = ""
	}
	if proto.Size(s) == 0 {
		return nil
	}
	return s
}

// VersionSource returns the code of a version of a service, according to the releases before a number, or nil. Several
// may declare that version, and the newest one that succeeded has the last word.
func (v View) VersionSource(stack, service, version string, before uint64) (source *api.Source) {
	for _, r := range slices.Backward(v.Releases(stack)) {
		if r.Number >= before || r.Source == nil {
			continue
		}
		s := spec.Find(r.Spec.GetServices(), service)
		if s == nil || spec.Version(s.Task) != version {
			continue
		}
		if r.Outcome == api.OutcomeSucceeded {
			return spec.ServiceSource(r.Source, service)
		}
		if source == nil { // the newest one counts if none has succeeded
			source = spec.ServiceSource(r.Source, service)
		}
	}
	return source
}
