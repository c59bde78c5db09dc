package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Unfit returns why a node, given by its id, can't take a task because of the task's volumes, or nil. The scheduler
// calls it for each node that it considers.
func (l *Ledger) Unfit(h *Home, nodeID string) *api.Phrase {
	node := l.view.Node(nodeID)
	for _, d := range h.task.volumes {
		id := l.idOn(h.task.svc.Stack, d, nodeID)

		// A node has only one live copy of a volume, so the task would have to use that.
		if row := l.copyOn(id, nodeID); row != nil {
			// An operation has chosen its slots at its start, and would leave a new one behind.
			joinsOperation := isBeforeCommit(row) && !listsSlot(row, h.task.dataSlot)
			if isFaulty(row) || joinsOperation {
				return phrase.HasUnusableCopy(id)
			}
			continue
		}

		// Otherwise, the task would get a new copy there.
		if l.hadNamesake(id, node) {
			return phrase.HasUnusableCopy(id)
		}
		if state.KnowsRows(node) { // its agent is new enough to report its volumes
			// A host that has just joined may be about to report a copy.
			if slices.Contains(node.GetVolumesUnreported(), h.task.svc.Spec.Task.GetRuntime()) {
				return phrase.HasNotReported
			}
		} else if d.Kind == api.VolumeManaged && l.copiesOf(id).hasGenerationZeroInTrash(nodeID) {
			// An older agent knows no generations, and would give the task the copy in the trash.
			return phrase.HasOlderOrch("generations of volumes")
		}
	}
	return nil
}

// hadNamesake reports whether a removed node with the same name as this one had data of a volume. The slots of global
// services go by the node's name, so their tasks on the new node wait for that data. If another task created an empty
// copy there, they would start on it.
func (l *Ledger) hadNamesake(id string, node *api.Node) bool {
	return slices.ContainsFunc(l.view.Cluster().GetRemoved(), func(gone *api.RemovedNode) bool {
		return gone.Name == node.GetName() && l.copyOn(id, gone.Id).GetExists()
	})
}
