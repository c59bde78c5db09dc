// Legacy: writable folders of Compose projects that 0.1.0 has deployed, whose mounts have no hash of their files.

package draft

import (
	"path"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// staysWithoutHash reports whether a mount doesn't get the hash of its files yet. Adding one changes the tasks'
// version, and an upgrade of orch alone must not replace tasks.
func staysWithoutHash(v state.View, old *api.StackSpec, folder projectMount, hash string) bool {
	running := mountAt(taskOf(old, folder.service.Name), path.Clean(folder.mount.Target))
	if running.GetFiles() != "" {
		return false // it runs with a hash, and dropping that would replace its tasks too
	}
	if hasLegacyNodes(v) {
		return true // their agents don't deliver edits, so replacing the tasks would achieve nothing
	}
	isUnedited := hash == hashOfFiles(spec.DeclaredVolume(old, folder.mount.Source))
	return isUnedited
}

// hashUneditedFolders adds the hashes that staysWithoutHash has left out, where the tasks are replaced anyway.
func (d *Draft) hashUneditedFolders(v state.View, old *api.StackSpec) {
	for _, folder := range d.mountsToHash() {
		if isNewVersion(taskOf(old, folder.service.Name), folder.service.Task) && !hasLegacyNodes(v) {
			folder.mount.Files = hashOfFiles(folder.volume)
		}
	}
}

// deliversEditsSet is the command set since which agents deliver a project's edits, and accept unmounted scratch paths.
const deliversEditsSet = 13

// hasLegacyNodes reports whether an engine or an agent is older than deliversEditsSet.
func hasLegacyNodes(v state.View) bool {
	isOld := func(n *api.Node) bool { return n.Facts != nil && state.AgentSet(n) < deliversEditsSet }
	return v.Cluster().GetVersion() < deliversEditsSet || slices.ContainsFunc(v.Nodes(), isOld)
}

// hasAlwaysStoppedFirst reports whether a deployed service, which may be nil, has a writable folder and a fixed order
// of stop-first. Earlier versions of orch deployed all such services that way. They keep the order, because their
// owners may rely on it without ever having had a reason to ask for it.
func hasAlwaysStoppedFirst(old *api.StackSpec, running *api.ServiceSpec) bool {
	if running.GetUpdate().GetOrder() != api.OrderStopFirst {
		return false
	}
	if running.Update.OverlapIfUnwritten || running.Rollback.GetOverlapIfUnwritten() {
		return false
	}
	return slices.ContainsFunc(running.Task.GetMounts(), func(m *api.Mount) bool {
		return !m.ReadOnly && spec.ProjectVolume(old, running, m) != nil
	})
}
