package draft

import (
	"path"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A writable folder of a Compose project is a volume that follows the project: an edit replaces the tasks that mount
// it, and their nodes deliver it before they start. project_missing.go decides which files a release declares,
// project_order.go how its tasks are replaced, and project_preview.go says what the nodes are going to do.

// takeProjectFiles gives the volumes of a rollback the files that a service had in them in an earlier spec.
func (d *Draft) takeProjectFiles(from *api.StackSpec, service string) {
	stack, was := d.Release.Spec, spec.Find(from.GetServices(), service)
	for _, m := range was.GetTask().GetMounts() {
		old, vol := spec.ProjectVolume(from, was, m), spec.DeclaredVolume(stack, m.Source)
		if old == nil || vol == nil {
			continue
		}
		if vol.Files = proto.CloneOf(old).Files; spec.CheckVolumeFiles(vol) != "" {
			vol.Files = nil
		}
		for _, f := range vol.Files {
			config := proto.CloneOf(spec.Find(from.Configs, f.Name))
			stack.Configs = with(stack.Configs, []*api.ConfigSpec{config}, f.Name)
		}
	}
}

// hashProjectFiles sets Mount.files. Where an earlier version has deployed the same files, it only does so if the
// service's tasks are replaced anyway. old may be nil.
func (d *Draft) hashProjectFiles(v state.View, old *api.StackSpec, svc *api.ServiceSpec, isReplaced bool) {
	hash := func(vol *api.VolumeSpec) string { return spec.Hash(&api.VolumeSpec{Files: vol.GetFiles()})[:12] }
	for _, m := range svc.Task.GetMounts() {
		vol := spec.ProjectVolume(d.Release.Spec, svc, m)
		if vol == nil || d.bundle == nil && (!d.isRollback || m.Files == "") {
			continue
		}
		isHashed := mountAt(taskOf(old, svc.Name), path.Clean(m.Target)).GetFiles() != ""
		if isHashed || !hasOldNodes(v) && (isReplaced || hash(vol) != hash(spec.DeclaredVolume(old, m.Source))) {
			m.Files = hash(vol)
		}
	}
}
