package spec

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
)

// WhyExclusive returns the resource that a task needs to itself, so that its successor must not run
// beside it: `it writes to volume "data"`; or "" if it can share all it uses. Fixed ports don't
// count: with those a second task could not even start.
func WhyExclusive(t *api.TaskSpec) string {
	for _, m := range t.GetMounts() {
		switch {
		case !IsExclusive(m):
			continue
		case m.Type == api.MountVolume:
			name, _ := api.SplitRenamed(m.Source)
			return fmt.Sprintf("it writes to volume %q", name)
		default:
			return fmt.Sprintf("it writes to %s of its host", m.Source)
		}
	}
	for _, d := range t.GetDevices() {
		if source := api.DeviceSource(d); !isShareable(source) {
			return "it uses device " + source
		}
	}
	return ""
}

// IsExclusive reports whether a task writes to the source of a mount, and expects no other writer there.
func IsExclusive(m *api.Mount) bool {
	if m.ReadOnly || m.Shared || m.Type == api.MountTmpfs {
		return false
	}
	return m.Type == api.MountVolume || !isShareable(m.Source)
}

// LetsNoTaskStop reports whether a policy, which may be nil, could never replace a task of a service: its order is
// stop-first, but min_available lets no task stop. It is false for a policy that names a strategy, and so has
// ParamsJson, because only the strategy knows how it replaces tasks.
func LetsNoTaskStop(s *api.ServiceSpec, r *api.RolloutPolicy) bool {
	if r.GetOrder() != api.OrderStopFirst || r.ParamsJson != "" || r.MinAvailable == "" {
		return false
	}
	slots := int(s.Replicas) // with autoscale, the lowest count at which a rollout can take place
	if s.Mode == api.ModeGlobal && strings.HasSuffix(r.MinAvailable, "%") {
		slots = 100 // any number will do: the percentage counts
	}
	minAvailable, err := Amount(r.MinAvailable, slots)
	return err == nil && minAvailable >= slots && slots > 0
}

// sharedPaths, and the paths below them, are made for many users at once.
var sharedPaths = []string{
	"/proc", "/sys", "/dev/dri", "/dev/full", "/dev/fuse", "/dev/kvm", "/dev/net/tun", "/dev/null", "/dev/random",
	"/dev/shm", "/dev/urandom", "/dev/vhost-net", "/dev/zero",
}

// isShareable reports whether two tasks can use a path of the host at once: sockets, and what the
// kernel provides to many.
func isShareable(path string) bool {
	return strings.HasSuffix(path, ".sock") || strings.HasSuffix(path, ".socket") ||
		slices.ContainsFunc(sharedPaths, func(p string) bool { return path == p || strings.HasPrefix(path, p+"/") })
}
