package draft

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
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
		if hint := spec.Unkept(nil, s, lost); hint != "" {
			all = append(all, s.Name+": "+hint)
		}
	}
	return all
}

// noteUnkept adds to the plan of a Compose file which services still wait for the volumes of their images' VOLUMEs. The
// importer notes the other corrections that wait, but only tasks know this one.
func (d *Draft) noteUnkept(v state.View) {
	stack := d.Release.Spec
	if !d.onlyPlan || !spec.IsFromComposeFile(stack) {
		return
	}
	for _, svc := range stack.Services {
		if svc.Task.KeepImageVolumes || svc.Mode == api.ModeJob {
			continue
		}
		for t := range v.EachTaskOf(spec.ServiceID(stack.Name, svc.Name)) {
			if hint := spec.Unkept(stack, svc, t.Status.GetImageVolumes()); hint != "" && state.Live(t) {
				d.Warnings = append(d.Warnings, "note: "+svc.Name+": "+hint)
				break
			}
		}
	}
}
