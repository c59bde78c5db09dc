package draft

import (
	"path"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
	"orch/internal/shellwords"
)

// noteChangedFiles warns if a release changes the files of a volume that exists already, because only new copies start
// with those files. The exception is a volume that follows a folder of a Compose project: nodes deliver edits to it,
// and previewProjects reports on those.
func (d *Draft) noteChangedFiles(v state.View, old *api.StackSpec) {
	stack := d.Release.Spec
	noted := map[string]bool{}
	for _, svc := range stack.Services {
		for _, m := range svc.Task.GetMounts() {
			vol := spec.DeclaredVolume(stack, m.Source)
			// The warning advises changing the files through a task, which needs a writable mount.
			if m.ReadOnly || len(vol.GetFiles()) == 0 || noted[vol.Name] {
				continue
			}
			isExistingCopy := func(row *api.Volume) bool {
				return row.Exists && !row.InTrash() && state.VolumeSpecOf(stack, row.Name()) == vol
			}
			if !slices.ContainsFunc(v.VolumesOf(stack.Name), isExistingCopy) {
				continue
			}
			noted[vol.Name] = true
			if spec.ProjectVolume(stack, svc, m) != nil && getsEdits(old, stack, vol.Name) {
				continue
			}
			d.noteUndelivered(svc, m, vol, old)
		}
	}
}

// noteUndelivered names the files of a mounted volume that differ from an earlier spec, and how to change them by hand.
func (d *Draft) noteUndelivered(svc *api.ServiceSpec, m *api.Mount, vol *api.VolumeSpec, old *api.StackSpec) {
	service := spec.ServiceID(d.Release.Spec.Name, svc.Name)
	changed, deleted := changedFiles(vol, old)
	if len(changed) > 0 {
		d.warnf("%s exists already, so it does NOT get the changes to %s: copy a "+
			"file into it with `orch cp FILE %s`, and restart the service", describedName(vol.Name),
			prose.First(maxNamed, changed), shellwords.Quote(service+":"+path.Clean(m.Target)+"/"))
	}
	if len(deleted) > 0 {
		d.warnf("%s exists already, so this release does NOT delete %s from it: "+
			"only if its tasks don't need a file, delete it with `orch exec %s rm -f %s`", describedName(vol.Name),
			prose.First(maxNamed, deleted), service, shellwords.Quote(path.Join(m.Target, "FILE")))
	}
}

// changedFiles returns the paths at which a volume's files differ from an earlier spec, which may be nil.
func changedFiles(vol *api.VolumeSpec, old *api.StackSpec) (changed, deleted []string) {
	// FileVersions lists each content that a path has in vol or in the given releases, which is just old here.
	for _, version := range spec.FileVersions(vol, &api.Release{Spec: old}) {
		now := fileAt(vol.Files, version.Path)
		if now == nil {
			deleted = append(deleted, version.Path)
		} else if now.Digest != version.Digest {
			changed = append(changed, version.Path)
		}
	}
	return slices.Compact(changed), slices.Compact(deleted)
}

// getsEdits reports whether nodes change a volume's files when a stack goes from one spec to the next.
func getsEdits(old, next *api.StackSpec, volume string) bool {
	return spec.DeliversEdits(next, volume) || spec.DeliversEdits(old, volume)
}
