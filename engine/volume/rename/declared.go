package rename

import (
	"errors"
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Carries out `renamed_from` in a playbook. A volume stays stored under its first name, so a rename only adds aliases.
// For a service with two replicas:
//
//	renamed_from   name         new aliases
//	old            new          new: old
//	old            new-{slot}   new-1: old
//	old-{slot}     new-{slot}   new-1: old-1, new-2: old-2, new-{slot}: old-{slot}
//
// The line may stay in a playbook for good, so it does nothing once it no longer applies, and it never discards data.

// IsPossible reports whether adding `renamed_from = from` to a volume would give it the data of from. A plan asks this
// before it suggests that line. to is the source of a mount in the stack, which has been through Resolve. from is the
// old volume's stored name or any of its aliases. The rename is only tried on a copy of the stack's names.
func IsPossible(v state.View, stack *api.StackSpec, from, to string) bool {
	vol := &api.VolumeSpec{Name: to, RenamedFrom: from}
	if from == "" || spec.CheckRenamedFrom(vol) != nil {
		return false
	}
	trial := Of(v, stack.Name)
	if err := trial.applyRenamedFrom(stack, vol); err != nil {
		return false
	}
	// The line is of no use if it renames nothing, or if the stack would then mount one volume under two names.
	return len(trial.Renames) > 0 && trial.checkDistinct(trial.mountedNames(stack)) == nil
}

// applyRenamedFrom carries out a volume's renamed_from, for each service that mounts it.
func (n *Names) applyRenamedFrom(stack *api.StackSpec, vol *api.VolumeSpec) error {
	isAnySlotRenamed := false // by this release or an earlier one
	for _, svc := range stack.Services {
		if !spec.Mounts(svc.Task, vol.Name) {
			continue
		}
		for _, slot := range n.slotsToRename(stack, svc, vol.RenamedFrom) {
			names := api.TaskNames{Slot: slot}
			from, to := names.Fill(vol.RenamedFrom), names.Fill(vol.Name)
			if n.needsRename(from, to) {
				if err := n.renameWithoutLoss(svc, vol, from, to); err != nil {
					return err
				}
			}
			isAnySlotRenamed = isAnySlotRenamed || n.isSameVolume(from, to)
		}
	}
	if !isAnySlotRenamed {
		return nil // as in a new cluster, which stores all of its volumes under the new name
	}
	// Slots that are added later follow the alias new-{slot}. It has no data of its own for Rename to check.
	// addSlotAliases checks each slot that gets a name from it.
	if api.PerTask(vol.RenamedFrom) && !n.isCarriedOut(vol.RenamedFrom, vol.Name) {
		n.setPresent(n.table.Stored(vol.RenamedFrom), vol.Name)
	}
	return nil
}

// slotsToRename returns the keys of the slots that may have a volume under a previous declared name.
func (n *Names) slotsToRename(stack *api.StackSpec, svc *api.ServiceSpec, previous string) (slots []string) {
	if !api.PerTask(previous) {
		return []string{"1"} // there is one volume; if its new name is per-slot, the first slot gets it
	}
	perSlot := pattern(stack.Name, svc, previous)
	for _, name := range n.allNames() { // the aliases, and the volumes with rows or backups, each once
		// A volume that the stack still mounts keeps its name, even if that matches.
		if match := perSlot.FindStringSubmatch(name); match != nil && !isDeclared(stack, name) {
			slotKey := match[1] // "2" for old-2
			slots = append(slots, slotKey)
		}
	}
	return slots
}

// needsRename reports whether a renamed_from still applies to one volume, whose names have no placeholders.
func (n *Names) needsRename(from, to string) bool {
	if n.isSameVolume(from, to) {
		return !n.isCarriedOut(from, to)
	}
	stored := n.table.Stored(from)
	if len(n.liveCopies(stored)) > 0 {
		return true
	}
	// What is left of the old volume, such as backups, gets the new name unless another volume has it by now.
	return n.isAnythingLeftOf(stored) && !n.isAnythingLeftOf(n.table.Stored(to))
}

// renameWithoutLoss renames one volume, or refuses if that would leave data unused. from and to are vol's two names,
// filled in for a slot of svc.
func (n *Names) renameWithoutLoss(svc *api.ServiceSpec, vol *api.VolumeSpec, from, to string) error {
	if n.isSameVolume(from, to) { // back to a previous name, which already leads to this data
		return n.Rename(from, to, vol.Origin)
	}
	// From old to new-{slot}, all data goes to slot 1. That slot can only use one copy, and a global service doesn't
	// have it at all, because its slots are named after nodes.
	becomesPerSlot := api.PerTask(vol.Name) && !api.PerTask(vol.RenamedFrom)
	fitsFirstSlot := len(n.liveCopies(n.table.Stored(from))) <= 1 && svc.Mode != api.ModeGlobal
	if becomesPerSlot && !fitsFirstSlot {
		return fmt.Errorf("volume %q has a copy on each node, and a rename can't divide those among slots: "+
			"use `orch volume export` and `orch volume import` instead of renamed_from", from)
	}
	// Another volume may have the new name already: it has rows, or a deployed service mounts it. Only `orch volume
	// rename --replace` may take the name from such a volume.
	if displaced, isMounted := n.Displaced(from, to); len(displaced) > 0 || isMounted {
		return n.refuseTakenName(from, to)
	}
	return n.Rename(from, to, vol.Origin)
}

// isCarriedOut reports whether a renamed_from has done its work. After the renames a to b and b to c, a line that still
// says a to b must not undo the second one. But c to a starts from the present name, so it is a new rename back.
func (n *Names) isCarriedOut(from, to string) bool {
	return n.isSameVolume(from, to) && n.table.Present(n.table.Stored(from)) != from
}

// refuseTakenName returns the error for a renamed_from whose new name belongs to another volume.
func (n *Names) refuseTakenName(from, to string) error {
	if err := n.checkRename(from, to); err != nil {
		return err // the command that is advised below would fail too
	}
	replace := fmt.Sprintf("run `orch volume rename %s %s --replace` first", n.id(from), to)
	// The command makes a release, so it needs a stack that is deployed.
	if stack := n.view.Stack(n.table.Stack); stack == nil || stack.Removed {
		replace = fmt.Sprintf("deploy the stack with the name %q and %s", from, replace)
	}
	if advice := n.TrashAdvice(from, to, replace); advice != "" { // only copies in the trash have the name
		return errors.New(advice)
	}
	return fmt.Errorf("volumes %q and %q both exist. To continue with the data of %[1]q, %[3]s, "+
		"which puts the other one in the trash. To keep the data of %[2]q, remove renamed_from", from, to, replace)
}
