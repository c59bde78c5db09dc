package advice

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/api/volumeop"
)

const (
	ifLost       = "if the data is lost"
	ifGone       = "if it is gone for good"
	refillEffect = "lets the other replicas fill an empty volume (add a node unless one is spare)"
)

// IfLost returns how to go on without the data of a row. Peers come before a backup, as their data is newer.
func (t Trial) IfLost(row *api.Volume) []*api.AdviceStep {
	const startsEmpty = "lets its tasks start on an empty volume"
	if kind := volumeop.Of(row.Operation); row.Busy() && kind.Restores {
		return If(ifLost, Manual("wait for its "+kind.Noun+", which is in progress"))
	}
	if t.view.CanRefill(row) {
		return If(ifLost, t.refill(row))
	}
	if !t.view.HasBackup(row.Id) {
		return If(ifLost, append(t.tryArchives(row), t.OfferOrExplain(t.abandon(row), startsEmpty))...)
	}
	steps := If(ifLost, t.OfferOrExplain(Recover(t.view, row), "brings it back "+t.describeSource(row)))
	return append(steps, If("if you don't need its backup either", t.Offer(t.abandon(row), startsEmpty)...)...)
}

// tryArchives returns a step for each lost row that has a history, but no backup. Its recovery can't be tried, because
// the state doesn't say whether the history has recorded anything. Still, it has to come before the data is given up.
func (t Trial) tryArchives(rows ...*api.Volume) (steps []*api.AdviceStep) {
	for _, row := range rows {
		hasOtherSource := t.view.HasBackup(row.Id) || t.view.CanRefill(row)
		if !hasOtherSource && t.view.HistoryCopy(row.Id) != nil {
			steps = append(steps, Manual("the archive of "+row.Id+" may have its data although there is no backup, "+
				"so try `orch volume recover VOLUME` first"))
		}
	}
	return steps
}

func (t Trial) refill(row *api.Volume) *api.AdviceStep {
	if step, err := t.Try(AbandonReplicas(row.NodeName), refillEffect); err == nil {
		return step
	}
	return t.OfferOrExplain(t.abandon(row), refillEffect) // it may be another replica of the node that is refused
}

// describeSource says where a recovery gets the data of a row.
func (t Trial) describeSource(row *api.Volume) string {
	history := t.view.HistoryCopy(row.Id)
	switch {
	case history == nil:
		return "from its backup"
	case t.view.IsWithinReach(history):
		return fmt.Sprintf("with the changes in its history on node %q", history.NodeName)
	}
	return "with the changes in the last backup of its history"
}
