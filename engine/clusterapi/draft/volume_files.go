package draft

import (
	"fmt"
	"path"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
	"orch/internal/shellwords"
)

// noteChangedFiles warns of the volumes that exist, and so don't get the changes to the files that they have started
// with. previewProjects speaks of those that follow a Compose project.
func (d *Draft) noteChangedFiles(v state.View, old *api.StackSpec) {
	stack, noted := d.Release.Spec, map[string]bool{}
	for _, svc := range stack.Services {
		for _, m := range svc.Task.GetMounts() {
			vol := spec.DeclaredVolume(stack, m.Source)
			exists := func(row *api.Volume) bool {
				return row.Exists && !row.InTrash() && state.VolumeSpecOf(stack, row.Name()) == vol
			}
			if m.ReadOnly || len(vol.GetFiles()) == 0 || noted[vol.Name] ||
				!slices.ContainsFunc(v.VolumesOf(stack.Name), exists) {
				continue
			}
			noted[vol.Name] = true
			if spec.ProjectVolume(stack, svc, m) != nil && getsEdits(old, stack, vol.Name) {
				continue
			}
			if changed := changedFiles(vol, []*api.Release{{Spec: old}}); changed != "" {
				d.Warnings = append(d.Warnings, fmt.Sprintf("%s exists already, so it does NOT get the changes to "+
					"%s: copy a file into it with `orch cp FILE %s`, and restart the service", describedName(vol.Name),
					changed, shellwords.Quote(spec.ServiceID(stack.Name, svc.Name)+":"+path.Clean(m.Target)+"/")))
			}
		}
	}
}

// changedFiles names the files of a volume that differ from what some releases have, the deleted ones first.
func changedFiles(vol *api.VolumeSpec, since []*api.Release) string {
	var deleted, changed []string
	digests := map[string]string{}
	for _, f := range vol.Files {
		digests[f.Path] = f.Digest
	}
	for _, f := range spec.FileVersions(vol, since...) {
		if digests[f.Path] == "" {
			deleted = append(deleted, f.Path+" (deleted)")
		} else if digests[f.Path] != f.Digest {
			changed = append(changed, f.Path)
		}
	}
	return prose.First(maxNamed, slices.Compact(append(deleted, changed...)))
}
