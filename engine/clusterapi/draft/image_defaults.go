package draft

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// imageDefaults returns what services leave to their image, which a has: the health check, and the paths whose data is
// deleted with each task.
func imageDefaults(services []*api.ServiceSpec, a *api.ImageDigest) []string {
	var all []string
	for _, s := range services {
		if a.GetHealth() != nil && s.Task.Health == nil && s.Mode != api.ModeJob {
			all = append(all, fmt.Sprintf("%s is ready once the image's health check succeeds: %s",
				s.Name, api.CheckCommand(a.Health)))
		}
		if strings.Contains(s.Name, "/") || s.Mode == api.ModeJob {
			continue // a sidecar has the mounts of its task
		}
		if s.Task.KeepImageVolumes {
			continue
		}
		lost := slices.DeleteFunc(slices.Clone(a.GetVolumes()), func(p string) bool {
			return slices.ContainsFunc(s.Task.Mounts, func(m *api.Mount) bool {
				return path.Clean(m.Target) == path.Clean(p)
			})
		})
		if len(lost) > 0 {
			all = append(all, s.Name+": "+spec.Unkept(lost))
		}
	}
	return all
}
