package rename

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A rename from old-{slot} to new-{slot} also makes new-{slot} itself an alias, with its placeholder. Releases keep
// old-{slot}, so a slot that is added at any time has the same volume in the releases before and after the rename.
//
// For example, a third replica is added after that rename. Its volume is stored as old-3, so a rollback finds it, and
// addSlotAliases adds the alias new-3, under which operators see it.

// addSlotAliases adds the aliases of single slots, such as new-3 for old-3, if the source of a service's mount is a
// per-slot name that was renamed. All names of the volume then lead each slot to the same data.
func (n *Names) addSlotAliases(svc *api.ServiceSpec, source string) error {
	declared, _ := api.SplitRenamed(source) // drops the list of slots that have other stored names
	stored := n.table.Stored(declared)
	if !api.PerTask(stored) || !n.wasRenamed(stored) {
		return nil
	}
	perSlotNames := []string{stored}
	for _, alias := range slices.Sorted(maps.Keys(n.table.Aliases)) {
		if n.table.Aliases[alias] == stored {
			perSlotNames = append(perSlotNames, alias)
		}
	}
	for _, slot := range n.slotsOf(svc, perSlotNames) {
		if err := n.addAliasesOfSlot(perSlotNames, api.TaskNames{Slot: slot}); err != nil {
			return err
		}
	}
	return nil
}

// addAliasesOfSlot is addSlotAliases for one slot. perSlotNames has the stored name first, and then its aliases.
func (n *Names) addAliasesOfSlot(perSlotNames []string, slot api.TaskNames) error {
	var names []string
	for _, name := range perSlotNames {
		names = append(names, slot.Fill(name))
	}
	stored, err := n.chooseStoredName(names)
	if err != nil {
		return err
	}
	for _, name := range names {
		if name != stored {
			n.table.Aliases[name] = stored
		}
	}
	// A slot's volume that has been renamed already keeps its present name.
	if !n.wasRenamed(stored) {
		n.table.Newest[stored] = slot.Fill(n.table.Present(perSlotNames[0]))
	}
	return nil
}

// chooseStoredName returns the stored name for a slot's volume. That is the one to which any of its names
// already leads, or else the first name.
func (n *Names) chooseStoredName(names []string) (string, error) {
	existing := ""
	for _, name := range names {
		stored := n.table.Stored(name)
		// A name is taken if it has a copy outside the trash. A renamed volume keeps its names even without one.
		if !n.wasRenamed(stored) && len(n.liveCopies(stored)) == 0 {
			continue
		}
		if existing != "" && existing != stored {
			return "", fmt.Errorf("volumes %q and %q both exist, but a rename gives them to the same slot: remove one "+
				"with `orch volume rm`", n.id(existing), n.id(stored))
		}
		existing = stored
	}
	if existing == "" {
		return names[0], nil
	}
	return existing, nil
}

// slotsOf returns the slots that a service may have, and those that have a volume with one of the per-slot names.
func (n *Names) slotsOf(svc *api.ServiceSpec, names []string) (slots []string) {
	if svc.Mode == api.ModeGlobal {
		return spec.Names(n.view.Nodes())
	}
	for i := range min(int(spec.MaxReplicas(svc)), maxSlotsAhead) {
		slots = append(slots, strconv.Itoa(i+1))
	}
	for _, declared := range names {
		perSlot := pattern(n.table.Stack, svc, declared)
		for _, name := range n.allNames() {
			if m := perSlot.FindStringSubmatch(name); m != nil {
				slots = append(slots, m[1]) // the slot's key; duplicates do no harm
			}
		}
	}
	return slots
}

// maxSlotsAhead is how many slots get their aliases before they have a volume. The limit keeps a mistyped number of
// replicas from filling the state. Further slots are listed under their stored names until the next release.
const maxSlotsAhead = 100

// CheckCounts refuses a resolved stack that adds replicas while a rename changes the volumes of their slots. New slots
// start at the previous version, so they would write to the first slot's volume, or to one that they are about to lose.
func CheckCounts(v state.View, stack *api.StackSpec) error {
	for _, svc := range stack.Services {
		old := v.Service(spec.ServiceID(stack.Name, svc.Name))
		if old == nil || old.Removed {
			continue
		}
		// Only slots beyond the first count as added, because the first one keeps its data.
		if spec.MaxReplicas(svc) <= max(spec.MaxReplicas(old.Spec), 1) {
			continue
		}
		stable := v.Version(old.Id, cmp.Or(old.StableVersion, old.Version)).GetTask()
		for _, m := range svc.Task.GetMounts() {
			if m.Type != api.MountVolume {
				continue
			}
			// The stable version mounts the same data under another name, such as data where this one has data-{slot}.
			hadOtherName := spec.MountsSame(stable, m.Source) && !spec.Mounts(stable, m.Source)
			if hadOtherName {
				return spec.Problem{Origin: svc.Origin, Text: fmt.Sprintf("service %q can't get more replicas while "+
					"its volume is renamed: deploy the new name first, and add replicas once that has succeeded",
					svc.Name)}
			}
		}
	}
	return nil
}
