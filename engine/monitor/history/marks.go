package history

import (
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// releaseMarks returns the kept releases of a stack that have changed each service, oldest first, by its name.
func releaseMarks(v state.View, stack string) map[string][]*api.HistoryMark {
	all := map[string][]*api.HistoryMark{}
	for _, r := range v.Releases(stack) {
		isChanged := map[string]bool{}
		for _, step := range r.Steps {
			isChanged[step.Service] = true
		}
		for _, svc := range r.Spec.GetServices() {
			if isChanged[svc.Name] {
				all[svc.Name] = append(all[svc.Name], &api.HistoryMark{
					At: r.CreatedAt, Release: r.Number, Version: spec.Version(svc.Task), Cause: phrase.Cause(r),
				})
			}
		}
	}
	return all
}

// firstRelease returns the number of the first release that has a version, or 0.
func firstRelease(releases []*api.HistoryMark, version string) uint64 {
	for _, m := range releases {
		if m.Version == version {
			return m.Release
		}
	}
	return 0
}

// versionChanges returns a mark for each step in which a version has appeared, oldest first. It compares each active
// step with the previous active one, so a gap, a sleep or the pause between the runs of a job is no change.
func (s *serviceSums) versionChanges(r Range, versions []*versionSum) (changes []*api.HistoryMark) {
	const none = -1
	previous := none
	for step := range s.steps {
		if !s.steps[step].isActive {
			continue
		}
		for _, v := range versions {
			if previous != none && v.isActive[step] && !v.isActive[previous] {
				changes = append(changes, &api.HistoryMark{At: timestamppb.New(r.start(step)), Version: v.version})
			}
		}
		previous = step
	}
	return changes
}

// marks returns the releases within a range, and the changes of the version that none of the releases explains.
func marks(r Range, releases, changes []*api.HistoryMark) (all []*api.HistoryMark) {
	for _, release := range releases {
		if !release.At.AsTime().Before(r.From) {
			all = append(all, release)
		}
	}
	for _, change := range changes {
		if !isExplained(r, change, releases) {
			all = append(all, change)
		}
	}
	slices.SortStableFunc(all, func(a, b *api.HistoryMark) int { return a.At.AsTime().Compare(b.At.AsTime()) })
	return all
}

// isExplained reports whether a version that has appeared in a step belongs to a release of that step, or to the last
// release before it, whose rollout may have had to wait.
func isExplained(r Range, change *api.HistoryMark, releases []*api.HistoryMark) bool {
	start := change.At.AsTime()
	for _, release := range slices.Backward(releases) {
		at := release.At.AsTime()
		if !at.Before(start.Add(r.Step)) {
			continue
		}
		if release.Version == change.Version {
			return true
		}
		if at.Before(start) {
			return false
		}
	}
	return false
}
