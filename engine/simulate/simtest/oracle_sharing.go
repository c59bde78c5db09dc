package simtest

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/spec"
	"orch/engine/state"
)

// checkOthers checks a starting task against those that run: a slot has one writer, and services that share data have
// the same copy.
func (o *Oracle) checkOthers(t *api.Task, u simulate.Use) {
	// A plan refuses to join slots that have their data apart already, and these tests make no plan.
	isNew := !slices.ContainsFunc(o.sets, func(d *dataset) bool {
		return d.id == u.ID && slices.Contains(d.slots, t.SlotId)
	})
	for id, uses := range o.world.Mounted() {
		slot, _, _ := strings.Cut(id, "#")
		v := o.world.State.View()
		isSurge := v.Slot(slot).GetGroup() != "" &&
			strings.HasPrefix(v.Slot(slot).RolloutId+"/", v.Service(t.ServiceId).GetRolloutId()+"/")
		succeeds := o.isRemoved(id) && v.Task(id).GetServiceId() != t.ServiceId // replicas may share a copy
		slot, _ = state.TwinOf(slot)
		for _, other := range uses {
			switch {
			case id == t.Id || other.ID != u.ID || o.history(other.Copy).givenUp || IsTemporary(u.ID):
			case slot == t.SlotId && other.Copy != u.Copy && o.history(other.Copy).ofNode && !isOfNode(slot):
			case isSurge && other.Shared && other.Copy == u.Copy: // the release in progress lets both versions write
			case (slot == t.SlotId || isNew && other.Copy == u.Copy && succeeds) &&
				!u.ReadOnly && !other.ReadOnly && !(u.Shared && other.Copy == u.Copy):
				o.failf("%s starts to write to %s, while %s writes to %s", t.Id, where(u.Copy), id, where(other.Copy))
			case other.Copy == u.Copy:
			case isNew && len(other.Copy.Writes) > 0 && o.share(t, v.Task(id), u.ID):
				o.failf("%s starts with %s, while %s has %s", t.Id, where(u.Copy), id, where(other.Copy))
			}
		}
	}
}

// isRemoved reports whether a task is of a service that is being removed, such as for one with another name.
func (o *Oracle) isRemoved(task string) bool {
	v := o.world.State.View()
	return v.Service(v.Task(task).GetServiceId()).GetRemoved()
}

// CheckTogether checks, in a cluster at rest, that no task has an empty copy while a service that shares it has data.
func (o *Oracle) CheckTogether() {
	v, mounted := o.world.State.View(), o.world.Mounted()
	for id, uses := range mounted {
		for otherID, others := range mounted {
			for _, u := range uses {
				i := slices.IndexFunc(others, func(other simulate.Use) bool { return other.ID == u.ID })
				if i >= 0 && len(u.Copy.Writes) == 0 && len(others[i].Copy.Writes) > 0 && !o.readsHost[id+u.ID] &&
					o.share(v.Task(id), v.Task(otherID), u.ID) {
					o.failf("%s runs with %s, while %s has %s", id, where(u.Copy), otherID, where(others[i].Copy))
				}
			}
		}
	}
}

// share reports whether two tasks need the same copy of a volume, and the newest release has them as they run.
func (o *Oracle) share(a, b *api.Task, id string) bool {
	v := o.world.State.View()
	isNewest := func(t *api.Task) bool {
		svc := v.Service(t.GetServiceId())
		return svc != nil && state.Wanted(t) && !isOfNode(t.SlotId) && state.Declared(v.Slot(t.SlotId)) &&
			t.Version == simulate.VersionOf(v.Release(svc.Stack, v.Stack(svc.Stack).GetRelease()).GetSpec(), svc.Name)
	}
	stack, name, _ := strings.Cut(id, "/")
	copies := spec.DeclaredVolume(v.Release(stack, v.Stack(stack).GetRelease()).GetSpec(), name).GetCopies()
	return !o.unplanned && isNewest(a) && isNewest(b) &&
		(copies == api.CopiesOne || copies == "" && a.ServiceId != b.ServiceId)
}
