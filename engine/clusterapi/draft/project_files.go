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

// firstHash says when a running mount that has no Mount.files yet gets that hash. Earlier versions of orch didn't set
// it. Adding it changes the tasks' version, and an upgrade of orch alone must not replace tasks.
type firstHash int

const (
	ifEdited       firstHash = iota // only if the files differ from the deployed ones
	evenIfUnedited                  // for tasks that are replaced anyway
)

// hashProjectFiles sets Mount.files, the hash by which an edit to a project's folder replaces the tasks that mount it.
// old may be nil.
func (d *Draft) hashProjectFiles(v state.View, old *api.StackSpec, svc *api.ServiceSpec, when firstHash) {
	for _, m := range svc.Task.GetMounts() {
		vol := spec.ProjectVolume(d.Release.Spec, svc, m)
		// Only playbooks and rollbacks change the files, and a rollback adds no hash that its release didn't have.
		mayChangeHash := d.isFromPlaybook() || (d.isRollback && m.Files != "")
		if vol == nil || !mayChangeHash {
			continue
		}
		hash := hashOfFiles(vol)
		running := mountAt(taskOf(old, svc.Name), path.Clean(m.Target))
		hasHashAlready := running.GetFiles() != ""
		if hasHashAlready || getsFirstHash(v, spec.DeclaredVolume(old, m.Source), hash, when) {
			m.Files = hash
		}
	}
}

// getsFirstHash reports whether a mount that runs without a hash, or is new, gets one. deployed is its volume as the
// stack runs it, or nil.
func getsFirstHash(v state.View, deployed *api.VolumeSpec, hash string, when firstHash) bool {
	if hasOldNodes(v) {
		return false // their agents don't deliver edits, so replacing the tasks would achieve nothing
	}
	return when == evenIfUnedited || hash != hashOfFiles(deployed)
}

// hashOfFiles returns a short hash of the files of a volume, which may be nil.
func hashOfFiles(vol *api.VolumeSpec) string {
	return spec.Hash(&api.VolumeSpec{Files: vol.GetFiles()})[:12]
}
