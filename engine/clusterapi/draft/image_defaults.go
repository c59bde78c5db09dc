package draft

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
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

// notesOnDefaults returns the imageDefaults of a resolved image, from the first node with that very image that has any.
func notesOnDefaults(use *imageUse, resolved string, answers []imageAnswer) []string {
	for _, a := range answers {
		hasImage := a.isLocal() || resolved == use.image+"@"+a.image.GetDigest()
		if notes := imageDefaults(use.programs, a.image); hasImage && notes != nil {
			return notes
		}
	}
	return nil
}
