package spec

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec/hours"
)

// checkRefresh checks a service's policy for refreshes. Its images aren't looked at, because a release changes them
// after it is validated.
func (v *validator) checkRefresh(s *api.ServiceSpec) {
	if s.Refresh == nil {
		return
	}
	if s.Mode == api.ModeJob {
		v.problem(s.Origin, "job %q can't have refresh: it follows the services that have its tag", s.Name)
	}
	if _, err := hours.Parse(s.Refresh.Hours); err != nil {
		v.problem(s.Origin, "service %q: refresh: %v", s.Name, err)
	}
	if d := s.Refresh.MinAge.AsDuration(); d < 0 {
		v.problem(s.Origin, "service %q: refresh: min_age is %s, less than 0", s.Name, d)
	}
}

// WritesData reports whether a task can change something through a mount that the next task finds there.
func WritesData(m *api.Mount) bool {
	isPerTask := strings.Contains(m.Source, api.TaskPlaceholder("id"))
	if m.ReadOnly || m.Type == api.MountTmpfs || isPerTask {
		return false
	}
	if m.Type == api.MountVolume {
		return true
	}
	return !isShareable(m.Source) && !api.IsHostPath(path.Clean(m.Source))
}

// HasData reports whether a task or one of its sidecars writes data that the next task finds.
func HasData(t *api.TaskSpec) bool { return slices.ContainsFunc(t.GetMounts(), WritesData) }

// TagOf returns the tag in an image's name: "17" for "postgres:17", and "latest" if it has none.
func TagOf(image string) string {
	lastPart := path.Base(WithoutDigest(image)) // a registry's host may have a port
	if _, tag, hasTag := strings.Cut(lastPart, ":"); hasTag {
		return tag
	}
	return LatestTag
}

// LatestTag is the tag of an image whose name has none. Publishers move it across major versions.
const LatestTag = "latest"
