package control

import (
	"orch/engine/schedule"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// sendToInheritance ties a task to the node that has what it inherits from an earlier one.
func (p *planner) sendToInheritance(r *schedule.Request) {
	if folders := p.view.InheritedFolders(r.Task); folders.From != nil {
		r.TieTo(folders.From.NodeId, phrase.ItsDataIn(folders.Paths[0]))
		return
	}
	if files := p.view.InheritedFiles(r.Task); files.From != nil {
		r.TieTo(files.From.NodeId, phrase.ItsDataIn(files.Paths[0]))
		return
	}
	// The previous task may write to its config until it has stopped, or have done so a moment ago.
	if r.Pin != "" || r.Task.Run > 0 || !spec.HasWritableConfig(r.Spec) {
		return
	}
	if prev := p.previousAttempt(r.Task); state.Ready(prev) && !state.ShouldMove(prev) {
		r.Pin, r.PinIsOptional = prev.NodeId, true
	}
}
