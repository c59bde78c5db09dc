package advice

import (
	"cmp"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/volume/drain"
	"orch/internal/prose"
)

// ForNode returns the steps for a node that is down, or whose drain its volumes may hold up. Other nodes have none.
func (t Trial) ForNode(n *api.Node) []*api.AdviceStep {
	isDrained := n.Availability == api.NodeDrain
	switch {
	case n.Status == api.NodeDown && t.isMassOutage():
		return t.inMassOutage(n)
	case drain.MayBeLost(n, t.now):
		return t.WithoutNode(n)
	case n.Status == api.NodeDown && !isDrained: // a drained one is probably rebooting
		return t.earlyRecovery(n)
	case n.Status == api.NodeUp && isDrained && !n.DrainStops:
		return t.FinishDrain(n)
	}
	return nil
}

// maxDownNodes is how many nodes may be down for their recoveries to be tried. Each lost volume looks for a new node
// among all of them, so the cost grows with the square of the outage, and the leader pays it in each examination.
const maxDownNodes = 100

func (t Trial) isMassOutage() bool { return t.view.NodesDown() > maxDownNodes }

// inMassOutage leaves the trials for a node that is down to the refusal of its removal.
func (t Trial) inMassOutage(n *api.Node) []*api.AdviceStep {
	if !drain.MayBeLost(n, t.now) {
		return nil
	}
	return If(ifGone, manual("`orch node rm %s` removes it, or says how to bring its data back first", n.Name)...)
}

// FinishDrain returns how the volumes of a node get to other nodes, or what is in their way.
func (t Trial) FinishDrain(n *api.Node) []*api.AdviceStep {
	// A drain moves one volume after the other, so repeating it would only wait for the same move.
	for _, row := range t.view.VolumesAt(n.Id) {
		op := row.GetOperation()
		if !row.Busy() || op.Committed() {
			continue
		}
		isMovingOff := op.Kind == api.OperationMove && op.Source == n.Id
		if isMovingOff && op.Wait != nil {
			return manual("resolve this first: the move of %s is waiting, and `orch volume ls` says why", row.Id)
		}
	}
	return []*api.AdviceStep{t.OfferOrExplain(DrainVolumes(n), "moves the volumes with their tasks")}
}

const ifKnownGone = "if you know that it is gone for good"

// earlyRecovery is for a node that may only be rebooting. An operator who knows better needn't wait to learn how the
// backups come back, but the steps that give data up for good aren't named yet.
func (t Trial) earlyRecovery(n *api.Node) []*api.AdviceStep {
	rows := t.lostOn(n.Id, t.canComeBack)
	if !slices.ContainsFunc(rows, t.needsBackup) {
		return nil
	}
	steps, _, _ := t.bringAllBack(n, rows) // an obstacle may pass before the node counts as lost
	return If(ifKnownGone, steps...)
}

// WithoutNode returns how to do without a node that is down: its data comes back elsewhere, and then it is removed.
func (t Trial) WithoutNode(n *api.Node) []*api.AdviceStep {
	recoveries, later, refusal := t.bringAllBack(n, t.lostOn(n.Id, t.canComeBack))
	steps := append(t.tryArchives(t.lostOn(n.Id, t.isNeeded)...), recoveries...)
	if refusal != nil {
		// Only --abandon-volumes would remove the node now, and that would give up data that can still come back.
		return If(ifGone, append(steps, t.obstacle(refusal))...)
	}
	return If(ifGone, append(steps, later.removal(n))...)
}

func (t Trial) removal(n *api.Node) *api.AdviceStep {
	if lost := t.blockingRemoval(n); len(lost) > 0 {
		return t.OfferOrExplain(AbandonNode(n), "is the last resort, which gives up "+listVolumes(lost))
	}
	return t.OfferOrExplain(RemoveNode(n), "removes it from the cluster")
}

// canComeBack reports whether a service needs a lost row, and its peers or its backup can provide the data elsewhere.
func (t Trial) canComeBack(row *api.Volume) bool {
	hasSource := t.view.CanRefill(row) || t.needsBackup(row)
	return hasSource && t.isNeeded(row)
}

// needsBackup reports whether only its backup brings a row to another node. That of a global service stays where it is.
func (t Trial) needsBackup(row *api.Volume) bool {
	return !row.PerNode && !t.view.CanRefill(row) && t.view.HasBackup(row.Id)
}

// bringAllBack returns the steps that bring lost rows of a node back, and the trial after them. If some rows can't come
// back now, it also returns the first refusal.
func (t Trial) bringAllBack(n *api.Node, rows []*api.Volume) (steps []*api.AdviceStep, later Trial, refusal error) {
	if len(rows) == 0 {
		return nil, t, nil
	}
	all, effect := AbandonReplicas(n.Name), refillEffect
	if slices.ContainsFunc(rows, t.needsBackup) {
		all, effect = RecoverNode(n.Name), t.nodeRecoveryEffect(rows)
	}
	if next, err := t.After(all); err == nil {
		return []*api.AdviceStep{t.step(all, next.withShortfalls(effect))}, next, nil
	}
	// That command fails if a single volume can't come back, such as a cache without a backup.
	for _, row := range rows {
		if t.isLeaving(row) {
			continue // it comes back with an earlier one
		}
		one, effect := t.abandon(row), refillEffect
		if t.needsBackup(row) {
			one, effect = Recover(t.view, row), "brings that volume back "+t.describeSource(row)
		}
		next, err := t.After(one)
		if err != nil {
			refusal = cmp.Or(refusal, err)
			continue
		}
		steps = append(steps, t.step(one, next.withShortfalls(effect)))
		t = next
	}
	return steps, t, refusal
}

func (t Trial) nodeRecoveryEffect(rows []*api.Volume) string {
	var kept []string
	for _, row := range rows {
		history := t.view.HistoryCopy(row.Id)
		if history != nil && t.view.IsWithinReach(history) && t.needsBackup(row) {
			kept = append(kept,
				fmt.Sprintf("the changes to %s that its history on %s has received", row.Id, history.NodeName))
		}
	}
	effect := "brings its volumes back from their backups"
	if len(kept) > 0 {
		effect += ", with " + prose.List(kept)
	}
	if slices.ContainsFunc(rows, t.view.CanRefill) {
		effect += ", or " + refillEffect
	}
	return effect
}
