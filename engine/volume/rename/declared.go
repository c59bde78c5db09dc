package rename

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// IsPossible reports whether a volume of a resolved stack would get the data of another one through renamed_from.
func IsPossible(v state.View, stack *api.StackSpec, from, to string) bool {
	n, vol := Of(v, stack.Name), &api.VolumeSpec{Name: to, RenamedFrom: from}
	return from != "" && spec.CheckRenamedFrom(vol) == nil && n.follow(stack, vol) == nil && len(n.Renames) > 0 &&
		n.checkDistinct(stack) == nil
}

// follow carries out a volume's renamed_from. A single volume that gets a name for each slot goes to the first one.
func (n *Names) follow(stack *api.StackSpec, vol *api.VolumeSpec) error {
	for _, svc := range stack.Services {
		if !spec.Mounts(svc.Task, vol.Name) {
			continue
		}
		slots := []string{"1"}
		if api.PerTask(vol.RenamedFrom) {
			slots = nil
			old := pattern(stack.Name, svc, vol.RenamedFrom)
			for _, name := range n.all() {
				if m := old.FindStringSubmatch(name); m != nil && !isDeclared(stack, name) {
					slots = append(slots, m[1])
				}
			}
		}
		for _, slot := range slots {
			names := api.TaskNames{Slot: slot}
			if err := n.followSlot(svc, vol, names); err != nil {
				return err
			}
			if api.PerTask(vol.RenamedFrom) &&
				n.row.Stored(names.Fill(vol.RenamedFrom)) == n.row.Stored(names.Fill(vol.Name)) {
				n.renameSlots(vol.RenamedFrom, vol.Name)
			}
		}
	}
	return nil
}

func (n *Names) followSlot(svc *api.ServiceSpec, vol *api.VolumeSpec, slot api.TaskNames) error {
	from, to := slot.Fill(vol.RenamedFrom), slot.Fill(vol.Name)
	stored := n.row.Stored(from)
	copies := len(n.live(stored))
	displaced, isMounted := n.Displaced(from, to)
	switch isSplit := api.PerTask(vol.Name) && !api.PerTask(vol.RenamedFrom); {
	case stored == n.row.Stored(to):
		if n.row.Present(stored) != from {
			return nil
		}
	case !n.isKnown(stored), copies == 0 && n.isKnown(n.row.Stored(to)):
		return nil
	case isSplit && (copies > 1 || svc.Mode == api.ModeGlobal):
		return fmt.Errorf("volume %q has a copy on each node, and a rename can't divide those among slots: "+
			"use `orch volume export` and `orch volume import` instead of renamed_from", from)
	case len(displaced) > 0 || isMounted:
		if err := n.check(from, to); err != nil {
			return err
		}
		replace := fmt.Sprintf("run `orch volume rename %s %s --replace` first", n.id(from), to)
		if st := n.view.Stack(n.row.Stack); st == nil || st.Removed {
			replace = fmt.Sprintf("deploy the stack with the name %q and %s", from, replace)
		}
		if advice := n.TrashAdvice(from, to, replace); advice != "" {
			return errors.New(advice)
		}
		return fmt.Errorf("volumes %q and %q both exist. To continue with the data of %[1]q, %[3]s, "+
			"which puts the other one in the trash. To keep the data of %[2]q, remove renamed_from", from, to, replace)
	}
	return n.Rename(from, to, vol.Origin)
}

// pattern matches the names that a declared name has for the tasks of a service. Its first group is the slot.
func pattern(stack string, svc *api.ServiceSpec, declared string) *regexp.Regexp {
	const slot, other = "\x00", "\x01"
	slots := `([1-9]\d*)`
	if svc.Mode == api.ModeGlobal {
		slots = `([^/]+)`
	}
	filled := api.TaskNames{Slot: slot, Node: other, ID: "/", Service: svc.Name, Stack: stack}.Fill(declared)
	wild := strings.NewReplacer(slot, slots, other, ".+")
	return regexp.MustCompile("^" + wild.Replace(regexp.QuoteMeta(filled)) + "$")
}

// yields reports whether a task of a service may mean a name by a declared one.
func yields(stack string, svc *api.ServiceSpec, declared, name string) bool {
	if !api.PerTask(declared) {
		return declared == name
	}
	declared, renamed := api.SplitRenamed(declared)
	for _, stored := range renamed {
		if stored == name {
			return true
		}
	}
	return renamed[name] == "" && !api.PerTask(name) && pattern(stack, svc, declared).MatchString(name)
}

// mounts reports whether any task of a stack may mean a name by a declared one.
func mounts(stack *api.StackSpec, declared, name string) bool {
	return spec.MayName(declared, name) && slices.ContainsFunc(stack.Services, func(svc *api.ServiceSpec) bool {
		return spec.Mounts(svc.Task, declared) && yields(stack.Name, svc, declared, name)
	})
}

func isDeclared(stack *api.StackSpec, name string) bool {
	return slices.ContainsFunc(stack.Volumes, func(vol *api.VolumeSpec) bool { return mounts(stack, vol.Name, name) })
}
