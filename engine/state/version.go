package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// A task only knows its version. Settings of the stack, such as who shares the task's volumes, are in the release that
// declares this version. A version's row names the newest such release.

// noVersion is the version of a slot that must not start a task yet, and of a run that no longer counts for its job.
const noVersion = ""

// ReleaseOf returns the release that declares a version of a service. It returns nil if the version's row names none,
// as for a console and before the command set KnowsWriters. It also does if that release has been deleted, which can
// happen once only ended tasks have the version (see releasesInUse).
func (v View) ReleaseOf(svc *api.Service, version string) *api.Release {
	number := v.Version(svc.GetId(), version).GetRelease()
	if version == svc.GetVersion() && svc.GetRelease() < number {
		// Release 5 has declared the same version as release 4, and was rolled back. The settings of 4 apply again.
		number = svc.GetRelease()
	}
	return v.Release(svc.GetStack(), number)
}

// StackOf returns the stack that declares a version of a service, and never nil. If the release isn't known, it falls
// back on one that declares the task's volumes, preferably the service's current one.
func (v View) StackOf(svc *api.Service, version string) *api.StackSpec {
	if r := v.ReleaseOf(svc, version); r != nil {
		return r.Spec
	}
	return v.FindDeclaringStack(svc, v.Version(svc.GetId(), version).GetTask())
}

// putVersion stores the version that a release declares for a service.
func (w *writer) putVersion(r *api.Release, s *api.ServiceSpec, hash string) {
	id := spec.ServiceID(r.Stack, s.Name)
	old := w.Version(id, hash)
	version := &api.Version{Id: VersionID(id, hash), ServiceId: id, Hash: hash, Task: old.GetTask()}
	if old == nil || spec.Revision(s.Task) != nil {
		// Files that tasks reload aren't part of the hash, so a known version may come with newer ones.
		version.Task = s.Task
	}
	if w.set >= KnowsWriters {
		version.Release = r.Number
	}
	// Comparing pointers is enough, because Task is the stored row's own unless it was replaced above.
	if version.Task != old.GetTask() || version.Release != old.GetRelease() {
		w.put(versionTable, version)
	}
}

// releasesInUse returns the releases that declare what a service runs, which pruneReleases must keep. The list may
// have duplicates, and has 0 for a release that isn't known.
func (v View) releasesInUse(svc *api.Service) (numbers []uint64) {
	versions := []string{svc.Version}
	for t := range v.EachTaskOf(svc.Id) {
		if Live(t) && !slices.Contains(versions, t.Version) {
			versions = append(versions, t.Version)
		}
	}
	for _, version := range versions {
		numbers = append(numbers, v.ReleaseOf(svc, version).GetNumber())
	}
	return numbers
}
