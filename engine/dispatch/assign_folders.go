package dispatch

import (
	"path"
	"slices"

	"orch/engine/api"
)

// addFilledFolders tells a task's node which of the folders that it would create have files on another node. A task
// that moves, as when its node reboots, would otherwise run on an empty folder.
func (b builder) addFilledFolders(as *api.Assignment, t *api.Task) {
	if as.Mode == api.ModeGlobal {
		return // each of its tasks is there for its own node's files
	}
	for _, m := range as.Spec.GetMounts() {
		if m.Type != api.MountBind || !m.ReadOnly || !m.Create {
			continue
		}
		source := path.Clean(m.Source)
		hash := api.FolderHash(api.VolumeID(as.Stack, source))
		for _, n := range b.view.Nodes() {
			if n.Id != t.NodeId && slices.Contains(n.Facts.GetFilledFolders(), hash) {
				as.FilledFolders = append(as.FilledFolders, &api.FilledFolder{Path: source, Node: n.Name})
				break
			}
		}
	}
}
