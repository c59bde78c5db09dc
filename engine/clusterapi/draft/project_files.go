package draft

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A writable folder of a Compose project is a volume that follows the project: an edit replaces the tasks that mount
// it, and their nodes deliver it before they start. project_missing.go decides which files a release declares,
// project_order.go how its tasks are replaced, and project_preview.go says what the nodes are going to do.

// restoreProjectFiles gives the volumes of a rollback the files that a service had in them in an earlier spec.
func (d *Draft) restoreProjectFiles(from *api.StackSpec, service string) {
	stack := d.Release.Spec
	oldService := spec.Find(from.GetServices(), service)
	for _, m := range oldService.GetTask().GetMounts() {
		old := spec.ProjectVolume(from, oldService, m)
		vol := spec.DeclaredVolume(stack, m.Source)
		if old == nil || vol == nil {
			continue
		}
		vol.Files = proto.CloneOf(old).Files
		if spec.CheckVolumeFiles(vol) != "" {
			vol.Files = nil // it has become a kind of volume that can't have any
		}
		// The content of each file is a config of the stack, which has to go back as well.
		for _, f := range vol.Files {
			config := proto.CloneOf(spec.Find(from.Configs, f.Name))
			stack.Configs = withObject(stack.Configs, []*api.ConfigSpec{config}, f.Name)
		}
	}
}

// hashProjectFiles sets Mount.files, the hash by which an edit to a project's folder replaces the tasks that mount it.
// old may be nil.
func (d *Draft) hashProjectFiles(v state.View, old *api.StackSpec) {
	for _, folder := range d.mountsToHash() {
		hash := hashOfFiles(folder.volume)
		if !staysWithoutHash(v, old, folder, hash) {
			folder.mount.Files = hash
		}
	}
}

// mountsToHash returns the mounts of project folders whose files the draft may change.
func (d *Draft) mountsToHash() []projectMount {
	return filter(projectMounts(d.Release.Spec), func(folder projectMount) bool {
		// The rollback of one service restores the files of its volumes, so other services that mount them need the new
		// hash too. But it adds none that a mount didn't have, which would give a version that has never run.
		mayChange := d.isFromPlaybook() || (d.isRollback && folder.mount.Files != "")
		return mayChange && len(folder.volume.Files) > 0
	})
}

// hashOfFiles returns a short hash of the files of a volume, which may be nil.
func hashOfFiles(vol *api.VolumeSpec) string {
	return spec.Hash(&api.VolumeSpec{Files: vol.GetFiles()})[:12]
}

// projectMount is a mount of a Compose service whose volume may follow a folder of the project.
type projectMount struct {
	service *api.ServiceSpec
	mount   *api.Mount
	volume  *api.VolumeSpec
}

// projectMounts returns such mounts of a stack, which may be nil. Those through which an operator can change the volume
// come first. A volume has no files if it is an ordinary one, or if its folder is empty or too large for now. The order
// matters because messages advise commands for the first mount of a volume.
func projectMounts(stack *api.StackSpec) []projectMount {
	var writable, others []projectMount
	for _, svc := range stack.GetServices() {
		if !spec.HasComposeSemantics(svc) {
			continue
		}
		for _, m := range svc.Task.GetMounts() {
			vol := spec.DeclaredVolume(stack, m.Source)
			if m.Type != api.MountVolume || vol == nil {
				continue
			}
			if m.ReadOnly || svc.Mode == api.ModeJob {
				others = append(others, projectMount{svc, m, vol})
			} else {
				writable = append(writable, projectMount{svc, m, vol})
			}
		}
	}
	return append(writable, others...)
}

// oneForEachVolume returns the first mount of each volume.
func oneForEachVolume(mounts []projectMount) (first []projectMount) {
	seen := map[string]bool{}
	for _, folder := range mounts {
		if !seen[folder.volume.Name] {
			seen[folder.volume.Name] = true
			first = append(first, folder)
		}
	}
	return first
}

func existingCopies(v state.View, stack, volume string) (rows []*api.Volume) {
	for _, row := range v.Copies(api.VolumeID(stack, volume)) {
		if row.Exists && !row.InTrash() {
			rows = append(rows, row)
		}
	}
	return rows
}
