package rename

import (
	"errors"
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Carries out `renamed_from` in a playbook, by making the new name an alias of the stored one. If the names are
// per-slot, old-{slot} to new-{slot} renames old-1 to new-1, old-2 to new-2, and so on.

// IsPossible reports whether adding `renamed_from = from` to the volume named to would give it the data of from. A plan
// asks this before it suggests that line. The stack must have been through Resolve, as a draft's has. Nothing is
// changed, because the rename is only tried on a copy of the stack's names.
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
	for _, svc := range stack.Services {
		if !spec.Mounts(svc.Task, vol.Name) {
			continue
		}
		for _, slot := range n.slotsToRename(stack, svc, vol.RenamedFrom) {
			names := api.TaskNames{Slot: slot}
			from, to := names.Fill(vol.RenamedFrom), names.Fill(vol.Name)
			if err := n.renameIfApplicable(svc, vol, from, to); err != nil {
				return err
			}
			if n.isSameVolume(from, to) { // this release or an earlier one has renamed it
				n.renameFutureSlots(vol)
			}
		}
	}
	return nil
}

// renameFutureSlots makes new-{slot} itself an alias of old-{slot}, for the slots that are added later (slots.go).
// Calling it again changes nothing.
func (n *Names) renameFutureSlots(vol *api.VolumeSpec) {
	if api.PerTask(vol.RenamedFrom) && !n.isCarriedOut(vol.RenamedFrom, vol.Name) {
		n.setPresent(n.table.Stored(vol.RenamedFrom), vol.Name)
	}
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

// renameIfApplicable carries out renamed_from for one volume, whose names have their placeholders filled in. The line
// may stay in a playbook for good, so it does nothing if it no longer applies, and it never discards data.
func (n *Names) renameIfApplicable(svc *api.ServiceSpec, vol *api.VolumeSpec, from, to string) error {
	if n.isCarriedOut(from, to) {
		return nil
	}
	if n.isSameVolume(from, to) { // back to a previous name
		return n.Rename(from, to, vol.Origin)
	}
	stored := n.table.Stored(from)
	if !n.isAnythingLeftOf(stored) {
		return nil // there is nothing to rename, as in a new cluster
	}
	copies := len(n.liveCopies(stored))
	if copies == 0 && n.isAnythingLeftOf(n.table.Stored(to)) {
		return nil // the old volume has no live data, and the stack has gone on with the new one
	}
	becomesPerSlot := api.PerTask(vol.Name) && !api.PerTask(vol.RenamedFrom)
	if becomesPerSlot && (copies > 1 || svc.Mode == api.ModeGlobal) {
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
