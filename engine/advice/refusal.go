package advice

import (
	"errors"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/volume"
)

// Complete adds the next steps to a *volume.Refusal. It returns other errors, and nil, as they are.
func (t Trial) Complete(err error) error {
	refusal, ok := errors.AsType[*volume.Refusal](err)
	if !ok {
		return err
	}
	steps := t.forRefusal(refusal)
	if len(steps) == 0 {
		return err
	}
	return fmt.Errorf("%w; %s", err, Text(steps...))
}

func (t Trial) forRefusal(r *volume.Refusal) []*api.AdviceStep {
	row := r.Row
	switch r.Situation {
	case volume.NothingToAbandon:
		move := t.Offer(Move(t.view, row, nil), "takes it to another node")
		return append(move, t.Offer(RemoveVolume(row.Id, row.NodeName), "removes it")...)
	case volume.NothingToRecover:
		restore := &api.RestoreVolumeRequest{Volume: row.Id}
		if len(liveCopies(t.view, row.Id)) > 1 {
			restore.From = row.NodeName
		}
		return t.Offer(Restore(restore), "replaces its data with a backup")
	case volume.Lost:
		return t.IfLost(row)
	case volume.HasOnlyBackup:
		return t.Offer(Recover(t.view, row), "restores its backup instead")
	case volume.Trashed:
		return []*api.AdviceStep{t.OfferOrExplain(Undelete(&api.VolumeRequest{Volume: row.Id}), "brings it back")}
	case volume.NotTrashed:
		return t.Offer(RemoveVolume(row.Id, row.NodeName), "moves it to the trash")
	case volume.NoBackup:
		return []*api.AdviceStep{t.OfferOrExplain(RunBackup(r.Subject, ""), "makes one")}
	case volume.HoldsUpRecovery, volume.AwaitsPromotion, volume.AwaitsRollout:
		return t.prerequisite(r)
	}
	return nil
}

// prerequisite returns the command after which a refused request can be repeated, if there is one that works now.
func (t Trial) prerequisite(r *volume.Refusal) []*api.AdviceStep {
	switch r.Situation {
	case volume.HoldsUpRecovery:
		abandon := t.Offer(t.abandon(r.Row), "gives it up, so that the volumes that are tied to it can be recovered")
		return If("if you can do without "+r.Row.Id+", which has no backup", abandon...)
	case volume.AwaitsPromotion:
		promote := t.Offer(Signal(r.Subject, api.SignalPromote), "continues the release that is in the way")
		return If("if the new version of "+r.Subject+" is good", promote...)
	case volume.AwaitsRollout:
		abort := t.Offer(Signal(r.Subject, api.SignalAbort), "ends the release that is in the way")
		return If("if the rollout of "+r.Subject+" is stuck", abort...)
	default:
		return nil // their steps are alternatives to the request
	}
}

// obstacle returns the step that must come before a refused request. Most refusals say what that is.
func (t Trial) obstacle(err error) *api.AdviceStep {
	if refusal, ok := errors.AsType[*volume.Refusal](err); ok {
		if step := t.waitFor(refusal); step != nil {
			return step
		}
		if steps := t.prerequisite(refusal); len(steps) > 0 {
			return steps[0]
		}
	}
	return Manual("resolve this first: " + err.Error())
}

// waitFor returns a step if a refusal is due to work that usually ends by itself, or nil. If that work is blocked, it
// has a finding of its own, which says what to do.
func (t Trial) waitFor(r *volume.Refusal) *api.AdviceStep {
	switch {
	case r.Situation == volume.AwaitsRollout && !t.isHalted(r.Subject):
		return Manual(fmt.Sprintf("wait for the rollout of %s, which is in the way "+
			"(`orch rollout inspect %[1]s` shows its progress)", r.Subject))
	case r.Situation == volume.AwaitsOperation:
		return Manual(fmt.Sprintf("wait for the %s of %s, which is in the way (`orch volume ls` shows its progress)",
			volumeop.Of(r.Row.Operation).Noun, r.Row.Id))
	}
	return nil
}

// isHalted reports whether the rollout of the service with an id waits for an operator.
func (t Trial) isHalted(service string) bool {
	return state.Halted(t.view.Rollout(t.view.Service(service).GetRolloutId()))
}

// BeforeRemoval returns how to save the data that keeps a node from being removed.
func (t Trial) BeforeRemoval(n *api.Node) []*api.AdviceStep {
	if n.Status == api.NodeUp {
		return t.evacuate(n)
	}
	recoveries, _, refusal := t.bringAllBack(n, t.lostOn(n.Id, t.canComeBack))
	steps := append(t.tryArchives(t.lostOn(n.Id, t.isNeeded)...), recoveries...)
	if refusal != nil {
		steps = append(steps, t.obstacle(refusal))
	}
	return If(ifGone, steps...)
}

// evacuate lists the ways to get the data off a node that is up. It names one volume of each kind as an example.
func (t Trial) evacuate(n *api.Node) (steps []*api.AdviceStep) {
	rows := t.blockingRemoval(n)
	if i := slices.IndexFunc(rows, func(row *api.Volume) bool { return !row.PerNode }); i >= 0 {
		steps = append(steps, t.OfferOrExplain(DrainVolumes(n), "moves it to other nodes"))
		steps = append(steps, t.Offer(Move(t.view, rows[i], nil), "moves one volume")...)
		steps = append(steps, manual("`orch volume export %s --node %s` saves a copy", rows[i].Id, n.Name)...)
	}
	if i := slices.IndexFunc(rows, (*api.Volume).GetPerNode); i >= 0 {
		steps = append(steps, manual("the volumes of global services don't move, but `orch volume export %s "+
			"--node %s` saves a copy", rows[i].Id, n.Name)...)
	}
	for _, row := range rows {
		if step, err := t.Try(RemoveVolume(row.Id, n.Name), "removes one that isn't needed"); err == nil {
			return append(steps, step)
		}
	}
	return steps
}
