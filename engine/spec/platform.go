package spec

import (
	"slices"

	"orch/engine/api"
)

// NodePlatform returns the platform of a node's containers, such as linux/arm64, or "" if it hasn't reported one yet.
func NodePlatform(n *api.Node) string {
	if platform := Runtime(n, api.RuntimeDocker).GetPlatform(); platform != "" {
		return platform
	}
	facts := n.GetFacts()
	if facts.GetOs() == "" || facts.GetArch() == "" {
		return ""
	}
	return facts.Os + "/" + facts.Arch
}

// MissingPlatform returns the platform of a node if a task or one of its sidecars has stored images, but none for that
// platform. Otherwise it returns "".
func MissingPlatform(t *api.TaskSpec, n *api.Node) string {
	if len(t.GetImages()) > 0 {
		platform := NodePlatform(n)
		if !slices.ContainsFunc(t.Images, func(i *api.PlatformImage) bool { return i.Platform == platform }) {
			return platform
		}
	}
	for _, side := range t.GetSidecars() {
		if platform := MissingPlatform(side.GetTask(), n); platform != "" {
			return platform
		}
	}
	return ""
}

// CanRun reports whether a node satisfies the constraints of a service, which has an image for its platform.
func CanRun(s *api.ServiceSpec, n *api.Node) bool {
	return Fits(s, n) && MissingPlatform(s.GetTask(), n) == ""
}
