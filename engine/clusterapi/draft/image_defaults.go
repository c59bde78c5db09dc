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

// imageDefaults returns notes on what services leave to their image: the health check, and the paths whose data is
// deleted with each task.
func imageDefaults(services []*api.ServiceSpec, image *api.ImageDigest) []string {
	var all []string
	for _, svc := range services {
		if image.GetHealth() != nil && svc.Task.Health == nil && svc.Mode != api.ModeJob {
			all = append(all, fmt.Sprintf("%s is ready once the image's health check succeeds: %s",
				svc.Name, api.CheckCommand(image.Health)))
		}
		isSidecar := strings.Contains(svc.Name, "/") // spec.Programs lists it as a service, such as "web/proxy"
		if isSidecar || svc.Mode == api.ModeJob {
			continue // a sidecar has the mounts of its task
		}
		if svc.Task.KeepImageVolumes {
			continue // orch gives each VOLUME a volume
		}
		lost := filter(image.GetVolumes(), func(p string) bool {
			return !slices.ContainsFunc(svc.Task.Mounts, func(m *api.Mount) bool {
				return path.Clean(m.Target) == path.Clean(p)
			})
		})
		if hint := spec.UnmountedDataHint(nil, svc, lost); hint != "" {
			all = append(all, svc.Name+": "+hint)
		}
	}
	return all
}

// noteDataInContainers adds a note to the plan of a Compose file for each service that still keeps the data of its
// image's VOLUMEs in its containers, because an earlier version of orch deployed it. The CLI's Compose importer notes
// other such leftovers itself, but only the statuses of running tasks show this one.
func (d *Draft) noteDataInContainers(v state.View) {
	stack := d.Release.Spec
	if !d.isPlan || !spec.IsFromComposeFile(stack) {
		return
	}
	for _, svc := range stack.Services {
		if svc.Task.KeepImageVolumes || svc.Mode == api.ModeJob {
			continue
		}
		for t := range v.EachTaskOf(spec.ServiceID(stack.Name, svc.Name)) {
			if hint := spec.UnmountedDataHint(stack, svc, t.Status.GetImageVolumes()); hint != "" && state.Live(t) {
				d.warn("note: " + svc.Name + ": " + hint)
				break
			}
		}
	}
}
