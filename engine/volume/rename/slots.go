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

// A rename from one per-slot name to another also makes the new name an alias, with its placeholder. Releases keep the
// first name, so a slot that is added at any time has the same volume in all of them.

// renameSlots records such a rename, once the volumes of existing slots have been renamed.
func (n *Names) renameSlots(from, to string) {
	stored := n.row.Stored(from)
	if n.row.Stored(to) == stored && n.row.Present(stored) != from { // it was renamed again since
		return
	}
	if n.row.Newest[stored] = to; to != stored {
		n.row.Aliases[to] = stored
	}
}

// linkSlots makes all names of a per-slot volume lead each slot of a service to the same data.
func (n *Names) linkSlots(svc *api.ServiceSpec, source string) error {
	declared, _ := api.SplitRenamed(source)
	first := n.row.Stored(declared)
	if !api.PerTask(first) || n.row.Newest[first] == "" {
		return nil
	}
	names := []string{first}
	for _, alias := range slices.Sorted(maps.Keys(n.row.Aliases)) {
		if n.row.Aliases[alias] == first {
			names = append(names, alias)
		}
	}
	for _, slot := range n.slotsOf(svc, names) {
		if err := n.linkSlot(names, api.TaskNames{Slot: slot}); err != nil {
			return err
		}
	}
	return nil
}

// linkSlot is linkSlots for one slot. Its volume is stored under the first name, unless it exists under another one.
func (n *Names) linkSlot(names []string, slot api.TaskNames) error {
	stored, exists := slot.Fill(names[0]), false
	for _, name := range names {
		switch other := n.row.Stored(slot.Fill(name)); {
		case n.row.Newest[other] == "" && len(n.live(other)) == 0:
		case exists && other != stored:
			return fmt.Errorf("volumes %q and %q both exist, but a rename gives them to the same slot: remove one "+
				"with `orch volume rm`", n.id(stored), n.id(other))
		default:
			stored, exists = other, true
		}
	}
	for _, name := range names {
		if name = slot.Fill(name); name != stored {
			n.row.Aliases[name] = stored
		}
	}
	if n.row.Newest[stored] == "" {
		n.row.Newest[stored] = slot.Fill(n.row.Present(names[0]))
	}
	return nil
}

// slotsOf returns the slots that a service may have, and those that have a volume with one of the per-slot names.
func (n *Names) slotsOf(svc *api.ServiceSpec, names []string) (slots []string) {
	if svc.Mode == api.ModeGlobal {
		return spec.Names(n.view.Nodes())
	}
	for i := range min(int(spec.MaxReplicas(svc)), linkedAhead) {
		slots = append(slots, strconv.Itoa(i+1))
	}
	for _, declared := range names {
		perSlot := pattern(n.row.Stack, svc, declared)
		for _, name := range n.all() {
			if m := perSlot.FindStringSubmatch(name); m != nil {
				slots = append(slots, m[1])
			}
		}
	}
	return slots
}

// linkedAhead is how many slots get their aliases before they have a volume, so that a mistaken count costs nothing.
// The others are listed under their stored names until the next release.
const linkedAhead = 100

// CheckCounts refuses a resolved stack that adds replicas while a rename changes the volumes of their slots. New slots
// start at the previous version, so they would write to the first slot's volume, or to one that they are about to lose.
func CheckCounts(v state.View, stack *api.StackSpec) error {
	for _, svc := range stack.Services {
		old := v.Service(spec.ServiceID(stack.Name, svc.Name))
		if old == nil || old.Removed || spec.MaxReplicas(svc) <= max(spec.MaxReplicas(old.Spec), 1) {
			continue
		}
		stable := v.Version(old.Id, cmp.Or(old.StableVersion, old.Version)).GetTask()
		for _, m := range svc.Task.GetMounts() {
			if m.Type == api.MountVolume && spec.MountsSame(stable, m.Source) && !spec.Mounts(stable, m.Source) {
				return spec.Problem{Origin: svc.Origin, Text: fmt.Sprintf("service %q can't get more replicas while "+
					"its volume is renamed: deploy the new name first, and add replicas once that has succeeded",
					svc.Name)}
			}
		}
	}
	return nil
}
