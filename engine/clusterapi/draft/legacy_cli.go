// Legacy: Compose files as the CLI of 0.1.0 (2a761d3) translates them.

package draft

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// keepForOldCLI protects the volumes that the CLI of 0.1.0 doesn't know of, and so leaves out of its translation of a
// Compose file. Without this, a colleague with the old CLI would detach the data of a stack that a newer CLI has
// deployed. The volumes for an image's VOLUMEs are kept. A volume for a folder of the project needs files that the old
// CLI doesn't send, so then the draft is refused.
func (d *Draft) keepForOldCLI(v state.View) error {
	old := Running(v, d.Release.Stack)
	for _, svc := range d.Release.Spec.Services {
		running := spec.Find(old.GetServices(), svc.Name)
		// The CLI of 0.1.0 sets neither of these.
		isFromNewerCLI := spec.HasComposeSemantics(svc) || svc.ComposeProject != ""
		if running == nil || !spec.HasYAMLOrigin(svc) || isFromNewerCLI {
			continue
		}
		// After a release that has failed halfway, any CLI goes by the current release, not by what services run.
		seenByCLI := currentRelease(v, v.Stack(old.Name)).Spec
		needsFiles := func(m *api.Mount) bool { return spec.ProjectVolume(seenByCLI, running, m) != nil }
		if i := slices.IndexFunc(running.Task.Mounts, needsFiles); i >= 0 {
			return invalidService(svc, "this version of orch is too old to send the files of %s to the volume of %s: "+
				"upgrade orch on this machine, and deploy again", running.Task.Mounts[i].Target, svc.Name)
		}
		if len(spec.ImageVolumePaths(running.Task)) > 0 {
			svc.Task.KeepImageVolumes = true
			d.warnf("note: %s keeps the volumes for its image's data, which "+
				"this version of orch doesn't know of: upgrade orch on this machine", svc.Name)
		}
	}
	return nil
}
