package dispatch

import (
	"path"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// addFilledFolders tells a task's node which of its read-only folders have files on another node. A task
// that moves, as when its node reboots, would otherwise run on an empty folder.
func (b builder) addFilledFolders(as *api.Assignment, t *api.Task) {
	if as.Mode == api.ModeGlobal {
		return // each of its tasks is there for its own node's files
	}
	for _, m := range as.Spec.GetMounts() {
		if m.Type != api.MountBind || !m.ReadOnly {
			continue
		}
		source := path.Clean(m.Source)
		hash := api.FolderHash(api.VolumeID(as.Stack, source))
		for _, n := range b.view.Nodes() {
			if n.Id != t.NodeId && slices.Contains(n.Facts.GetFilledFolders(), hash) {
				folder := &api.FilledFolder{Path: source, Node: n.Name, TaskMoves: comesFromAnotherNode(b.view, t)}
				as.FilledFolders = append(as.FilledFolders, folder)
				break
			}
		}
	}
}

// comesFromAnotherNode reports whether the slot of a task has last run on another node.
func comesFromAnotherNode(v state.View, t *api.Task) bool {
	var lastRun *api.Task
	wasElsewhere := false
	for _, earlier := range v.TasksIn(t.SlotId) {
		if earlier.Attempt >= t.Attempt || earlier.NodeId == "" {
			continue
		}
		wasElsewhere = wasElsewhere || earlier.NodeId != t.NodeId
		if earlier.Status.GetStartedAt() != nil && earlier.Attempt > lastRun.GetAttempt() {
			lastRun = earlier
		}
	}
	if lastRun == nil {
		return wasElsewhere // the task that has run may have been deleted while its successors looked for a node
	}
	return lastRun.NodeId != t.NodeId
}
