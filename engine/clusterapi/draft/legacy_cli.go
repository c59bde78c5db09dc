// Legacy: Compose files as the CLI of 0.1.0 (2a761d3) translates them.

package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// keepForOldCLI protects the volumes that the CLI of 0.1.0 doesn't know of, and so leaves out of its translation of a
// Compose file. A newer one labels each service that has such volumes.
func (d *Draft) keepForOldCLI(v state.View) error {
	old := Running(v, d.Release.Stack)
	for _, svc := range d.Release.Spec.Services {
		was := spec.Find(old.GetServices(), svc.Name)
		if was == nil || !spec.IsFromComposeFile(svc) || svc.Labels[spec.CorrectedLabel]+svc.ComposeProject != "" {
			continue
		}
		seen := current(v, v.Stack(old.Name)).Spec // after a release that has failed halfway, any CLI goes by this
		follows := func(m *api.Mount) bool { return spec.ProjectVolume(seen, was, m) != nil }
		if i := slices.IndexFunc(was.Task.Mounts, follows); i >= 0 {
			return invalidService(svc, "this version of orch is too old to send the files of %s to the volume of %s: "+
				"upgrade orch on this machine, and deploy again", was.Task.Mounts[i].Target, svc.Name)
		}
		if len(spec.KeptPaths(was.Task)) > 0 {
			svc.Task.KeepImageVolumes = true
			d.Warnings = append(d.Warnings, fmt.Sprintf("note: %s keeps the volumes for its image's data, which "+
				"this version of orch doesn't know of: upgrade orch on this machine", svc.Name))
		}
	}
	return nil
}
