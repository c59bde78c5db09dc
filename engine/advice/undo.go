package advice

import (
	"orch/engine/api"
	"orch/engine/volume"
)

// Undo returns the way back from a restore that has replaced the data of a row, and whose tasks haven't become ready.
// It returns nil if there is no such restore, and no steps if the earlier data is gone.
func (t Trial) Undo(row *api.Volume) *api.Advice {
	op := row.GetOperation()
	hasReplacedData := op.GetKind() == api.OperationRestore && op.Committed() && !op.FillsNewRow
	isInTrouble := op.GetOutcome() == api.OutcomeFailed || op.GetWait() != nil
	if !hasReplacedData || !isInTrouble || row.InTrash() {
		return nil
	}
	for _, old := range t.view.Copies(row.Id) {
		if old.Trash.GetOperation() != op.Id || old.NodeId != op.Source {
			continue
		}
		request := t.requestFor(old)
		if op.OfStack && volume.IsLastReplaced(t.view, old) {
			request = &api.VolumeRequest{Volume: row.Stack()}
		}
		step := t.OfferOrExplain(Undelete(request), "returns to the data from before the restore")
		return &api.Advice{Steps: If("if the restored data is the cause", step)}
	}
	return &api.Advice{}
}
