package simtest

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/spec"
	"orch/engine/state"
)

// This file has what the oracle knows of the operator's playbooks: who is declared to mount what. It deliberately
// doesn't share that code with engine/volume/place, which it judges.

// isGlobalSlot reports whether a slot or its twin belongs to a global service. Its id then ends with a node's name, as
// in "app/scan.b", and not with a number, as in "app/web.2".
func isGlobalSlot(slot string) bool {
	slot = strings.TrimSuffix(slot, "+")
	return slot[len(slot)-1] > '9' // the names of nodes in these tests end with a letter
}

func isNumberedSlot(slot string) bool { return !isGlobalSlot(slot) }

// regularSlot returns web.2 for its twin web.2+, which must have the same data, and any other slot as it is.
func regularSlot(slot string) string {
	regular, _ := state.TwinOf(slot)
	return regular
}

// haveSameKey reports whether two slots have the same number or node, as a slot has before and after a rename.
func haveSameKey(a, b string) bool {
	_, keyA, _ := strings.Cut(a, ".")
	_, keyB, _ := strings.Cut(b, ".")
	return keyA == keyB
}

// serviceOf returns the service of a slot or task, or nil if it was removed.
func (o *Oracle) serviceOf(slot string) *api.Service {
	id, _, _ := strings.Cut(slot, ".")
	if svc := o.world.State.View().Service(id); !svc.GetRemoved() {
		return svc
	}
	return nil
}

// isDeclared reports whether the stack still wants a slot.
func (o *Oracle) isDeclared(slot string) bool {
	v := o.world.State.View()
	return state.IsRegular(v.Slot(slot)) && !v.Service(v.Slot(slot).ServiceId).GetRemoved()
}

// playbookOf returns the newest playbook with a task's version, or nil. Releases that haven't reached its service yet
// don't count.
func (o *Oracle) playbookOf(t *api.Task) (playbook *api.StackSpec) {
	v := o.world.State.View()
	svc := v.Service(t.ServiceId)
	for _, r := range v.Releases(svc.GetStack()) {
		if r.Number <= svc.GetRelease() && simulate.VersionOf(r.Spec, svc.GetName()) == t.Version {
			playbook = r.Spec
		}
	}
	return playbook
}

// volumesOf returns the ids of the volumes and folders that a task would have with a specification. A folder that it
// only reads is configuration of its host, unless another service writes to it.
func (o *Oracle) volumesOf(t *api.Task, task *api.TaskSpec) (ids []string) {
	stack, _ := spec.SplitServiceID(t.ServiceId)
	for _, m := range task.GetMounts() {
		volume := api.VolumeID(stack, state.NamesOf(o.world.State.View(), t).Fill(m.Source))
		isDataFolder := m.Type == api.MountBind && (!m.ReadOnly || o.hasOtherWriter(t, volume))
		if m.Type == api.MountVolume || isDataFolder {
			ids = append(ids, volume)
		}
	}
	return ids
}

// hasOtherWriter reports whether another service writes to a task's folder, and neither of the two is global.
func (o *Oracle) hasOtherWriter(t *api.Task, volume string) bool {
	if isGlobalSlot(t.SlotId) {
		return false
	}
	stack, name := spec.SplitServiceID(t.ServiceId)
	writes := func(m *api.Mount) bool { return !m.ReadOnly && api.VolumeID(stack, m.Source) == volume }
	for _, s := range o.playbookOf(t).GetServices() {
		if s.Name != name && s.Mode != api.ModeGlobal && slices.ContainsFunc(s.Task.Mounts, writes) {
			return true
		}
	}
	return false
}

// isDeclaredWith reports whether a slot that has had a volume is still declared with it. The copy of a global service
// belongs to its node for as long as any global service mounts the volume.
func (o *Oracle) isDeclaredWith(slot, volume string) bool {
	if isNumberedSlot(slot) {
		return o.isDeclared(slot) && o.wouldMount(o.serviceOf(slot), slot, volume)
	}
	stack, _, _ := strings.Cut(volume, "/")
	_, node, _ := strings.Cut(slot, ".")
	return slices.ContainsFunc(o.world.State.View().ServicesOf(stack), func(svc *api.Service) bool {
		return o.wouldMount(svc, state.SlotID(svc.Id, node), volume) // false unless svc is global
	})
}

// wouldMount reports whether the next task of a service in a slot would mount a volume. svc may be nil.
func (o *Oracle) wouldMount(svc *api.Service, slot, volume string) bool {
	if svc == nil || svc.Removed {
		return false
	}
	isGlobal := svc.Spec.GetMode() == api.ModeGlobal
	if isGlobal != isGlobalSlot(slot) {
		return false // the slot is from before a change of the mode
	}
	next := &api.Task{ServiceId: svc.Id, SlotId: slot, Version: svc.Version}
	return slices.Contains(o.volumesOf(next, svc.Spec.GetTask()), volume)
}

// isPerNode reports whether a task's playbook gives each node its own copy of a volume.
func (o *Oracle) isPerNode(t *api.Task, volume string) bool {
	_, name, _ := strings.Cut(volume, "/")
	return spec.DeclaredVolume(o.playbookOf(t), name).GetCopies() == api.CopiesPerNode
}

// mustShare reports whether the newest release gives a numbered slot the same copy of a volume as another slot.
func (o *Oracle) mustShare(slot, other, volume string) bool {
	v := o.world.State.View()
	stack, name, _ := strings.Cut(volume, "/")
	newest := v.Release(stack, v.Stack(stack).GetRelease())
	if newest.Outcome != api.OutcomeSucceeded {
		return false // the slots may run what different releases have declared
	}
	if isGlobalSlot(other) || o.lacksCommonNode(stack) {
		return false
	}
	copies := spec.DeclaredVolume(newest.Spec, name).GetCopies()
	if copies == "" { // by default, services share a copy, but the replicas of one service don't
		return o.serviceOf(slot) != o.serviceOf(other)
	}
	return copies == api.CopiesOne
}

// lacksCommonNode reports whether no node fits all of a stack's services that aren't global. If those mount one volume,
// a plan only accepts that if it is shared, and each node then has a copy.
func (o *Oracle) lacksCommonNode(stack string) bool {
	v := o.world.State.View()
	for _, n := range v.Nodes() {
		rulesOut := func(svc *api.Service) bool { return svc.Spec.Mode != api.ModeGlobal && !spec.Fits(svc.Spec, n) }
		if !slices.ContainsFunc(v.ServicesOf(stack), rulesOut) {
			return false
		}
	}
	return true
}

// isExcludedByConstraints reports whether a slot's constraints keep it off a host of the cluster.
func (o *Oracle) isExcludedByConstraints(slot, host string) bool {
	svc := o.serviceOf(slot)
	node := o.world.State.View().NodeNamed(host)
	return svc != nil && node != nil && !spec.Fits(svc.Spec, node)
}
