package clusterapi

import (
	"time"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

// markHistories says in the statuses of histories which volume they record, and where they would be safer.
func markHistories(v state.View, all []*api.VolumeStatus) {
	histories := map[string][]spec.History{} // by stack
	for _, status := range all {
		row := status.Row
		if row == nil || row.InTrash() {
			continue
		}
		stack := row.Stack()
		if _, isKnown := histories[stack]; !isKnown {
			histories[stack] = spec.Histories(v.ReleaseInForce(stack).GetSpec())
		}
		for _, h := range histories[stack] {
			if h.Volume == row.Name() {
				status.HistoryOf = api.VolumeID(stack, h.Of)
				adviseSaferNode(v, status)
			}
		}
	}
}

// adviseSaferNode names a safer node in the status of a history, with the move there. A problem comes first.
func adviseSaferNode(v state.View, status *api.VolumeStatus) {
	target := saferNode(v, status.Row, status.HistoryOf)
	if target == nil || status.Problem != "" {
		return
	}
	status.SaferNode = target.Name
	move := advice.Move(v, status.Row, target)
	status.Steps = []*api.AdviceStep{advice.On(v, time.Now()).OfferOrExplain(move, "")}
}

// saferNode returns a node that can take a history away from the node of its volume. It returns nil if there is none,
// or no need.
func saferNode(v state.View, history *api.Volume, of string) *api.Node {
	recorded := v.CopyOn(of, history.NodeId)
	if recorded == nil || v.IsReplicaVolume(recorded) {
		return nil
	}
	if history.Busy() || recorded.Busy() { // one of them may be leaving already
		return nil
	}
	target, _ := operation.SuggestMove(v, history, "")
	return target
}
