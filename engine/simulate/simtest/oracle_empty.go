package simtest

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/spec"
	"orch/engine/state"
)

// The rule for a slot's first copy, as a user would state it: once the cluster is at rest, no slot has a copy that it
// began empty while a copy that had data then is used by nobody, or by a slot that it is declared to share the volume
// with. The oracle doesn't know which slot should have got which copy.

// beginning is the first placement of a slot on a host, for one of its volumes.
type beginning struct {
	slot, id, host string
	passed         []*dataset // had data then, while the host had no copy that was meant to be used
	isFirst        bool       // no other slot had begun on the host
	isSecond       bool       // another replica was waiting, perhaps for a copy
	// isExcused is set once an operator has changed who uses what, for example by another release. A copy that is
	// unused after that says nothing about the choice.
	isExcused bool
}

// placed notes that a task has got its node.
func (o *Oracle) placed(t *api.Task) {
	v := o.world.State.View()
	slot, _ := state.TwinOf(t.SlotId)
	o.isFresh[t.Id], o.placedWith[t.Id] = true, o.mountsOf(t, v.Version(t.ServiceId, t.Version).GetTask())
	if t.Operation != "" || t.Console != nil {
		return
	}
	for _, id := range o.placedWith[t.Id] {
		b := &beginning{slot: slot, id: id, host: v.Node(t.NodeId).GetName(), isExcused: isOfNode(slot)}
		if !isOfNode(slot) { // otherwise only the copy on its own node counts
			o.takeOver(b, o.playbookOf(t))
		}
		isHere := func(other *beginning) bool { return other.id == id && other.host == b.host }
		isOwn := func(old *beginning) bool { return old.slot == slot && old.id == id }
		if i := slices.IndexFunc(o.beginnings, isOwn); i >= 0 && isHere(o.beginnings[i]) || o.dataOf(slot, id) != nil {
			continue
		}
		o.beginnings = slices.DeleteFunc(o.beginnings, isOwn)
		b.isFirst = !slices.ContainsFunc(o.beginnings, isHere)
		b.isExcused = b.isExcused || slices.ContainsFunc(o.beginnings, func(old *beginning) bool { // as after a rename
			return isHere(old) && old.isExcused && path.Ext(old.slot) == path.Ext(slot) && o.uses(old.slot, id)
		})
		b.isSecond = slices.ContainsFunc(v.TasksOf(t.ServiceId), func(other *api.Task) bool {
			waits := state.Wanted(other) && other.NodeId == "" && other.Wait != nil
			return waits && o.dataOf(other.SlotId, id) == nil
		})
		for _, d := range o.sets {
			switch {
			case d.id != id:
			case d.copy.Host == b.host:
				b.isFirst, b.isExcused = false, b.isExcused || len(d.writes) > 0 || d.isMeant
			case d.matters() && !(o.isPerNode(t, id) && o.servesAnother(d, t.ServiceId)):
				b.passed = append(b.passed, d)
			}
		}
		o.beginnings = append(o.beginnings, b)
	}
}

// takeOver notes that a slot is placed on the copy of one with its number, as after a rename. If that one comes back,
// it is a new slot. So is one that leaves an empty copy, or whose constraints choose the one that its service has used
// as a global one.
func (o *Oracle) takeOver(b *beginning, playbook *api.StackSpec) {
	service, key, _ := strings.Cut(b.slot, ".")
	svc, wasGlobal := o.serviceOf(b.slot), o.dataOf(state.SlotID(service, b.host), b.id) != nil
	for _, d := range o.sets {
		d.slots = slices.DeleteFunc(d.slots, func(slot string) bool {
			if d.copy.Host != b.host {
				node := o.world.State.View().NodeNamed(d.copy.Host)
				isRuledOut := wasGlobal && svc != nil && node != nil && !spec.Fits(svc.Spec, node)
				return d.id == b.id && slot == b.slot && (len(d.writes) == 0 || isRuledOut)
			}
			isGone := !o.uses(slot, d.id) || playbook != nil && // a job is idle until its release removes it
				simulate.VersionOf(playbook, o.serviceOf(slot).GetName()) == "" &&
				!slices.ContainsFunc(o.world.State.View().TasksIn(slot), state.Live)
			return d.id == b.id && slot != b.slot && strings.HasSuffix(slot, "."+key) && isGone
		})
	}
}

// servesAnother reports whether a task still runs on some data, of another service than this one that isn't removed.
func (o *Oracle) servesAnother(d *dataset, service string) bool {
	for task, uses := range o.world.Mounted() {
		isThere := slices.ContainsFunc(uses, func(u simulate.Use) bool { return u.Copy == d.copy })
		if svc := o.serviceOf(task); isThere && svc != nil && svc.Id != service {
			return true
		}
	}
	return false
}

// mountsOf returns the ids of the volumes and folders that a task would have with a specification. A folder that it
// only reads is configuration of its host, unless another service writes to it.
func (o *Oracle) mountsOf(t *api.Task, task *api.TaskSpec) (ids []string) {
	stack, _ := spec.SplitServiceID(t.ServiceId)
	for _, m := range task.GetMounts() {
		id := api.VolumeID(stack, state.NamesOf(o.world.State.View(), t).Fill(m.Source))
		if m.Type == api.MountVolume || m.Type == api.MountBind && (!m.ReadOnly || o.hasWriter(t, id)) {
			ids = append(ids, id)
		}
	}
	return ids
}

// dataOf returns the data that a slot has of a volume, or nil.
func (o *Oracle) dataOf(slot, id string) *dataset {
	has := func(d *dataset) bool { return d.id == id && slices.Contains(d.slots, slot) }
	if i := slices.IndexFunc(o.sets, has); i >= 0 {
		return o.sets[i]
	}
	return nil
}

// excuse notes that an operator has changed who uses the volumes whose ids have a prefix.
func (o *Oracle) excuse(prefix string) {
	for _, b := range o.beginnings {
		b.isExcused = b.isExcused || strings.HasPrefix(b.id, prefix)
	}
}

// CheckAtRest checks the first copies of slots. Call it whenever the cluster has nothing to do.
func (o *Oracle) CheckAtRest() {
	for _, b := range o.beginnings {
		own := o.dataOf(b.slot, b.id)
		if b.isExcused || own == nil || IsTemporary(b.id) || !o.uses(b.slot, b.id) || !o.isAtRest(b.id) {
			continue
		}
		for _, d := range o.sets {
			isPassed := slices.Contains(b.passed, d) && d.matters()
			users := slices.DeleteFunc(slices.Clone(d.slots), func(slot string) bool { return !o.uses(slot, d.id) })
			shares := slices.IndexFunc(users, func(slot string) bool { return o.share(b.slot, slot, d.id) })
			switch {
			case d.id != b.id || d == own:
			case isPassed && len(users) == 0 && !b.isSecond && !o.isOutOfReach(b.slot, d):
				o.failf("%s began empty on %s, and nobody uses the data of %s", b.slot, b.host, where(d.copy))
			case b.isFirst && shares >= 0:
				o.failf("%s began empty on %s, but it shares %s with %s", b.slot, b.host, where(d.copy), users[shares])
			}
		}
	}
}

// isAtRest reports whether the stack of a volume runs, has no release in progress, and no task that starts or stops.
func (o *Oracle) isAtRest(id string) bool {
	v := o.world.State.View()
	stack, _, _ := strings.Cut(id, "/")
	isChanging := func(t *api.Task) bool {
		return path.Dir(t.Id) == stack && state.Live(t) && (t.Status.GetStartedAt() == nil || !state.Wanted(t))
	}
	return !v.Stack(stack).GetStopped() && v.Underway(stack) == nil && !slices.ContainsFunc(v.Tasks(), isChanging)
}

// serviceOf returns what is declared for the service of a slot, or nil.
func (o *Oracle) serviceOf(slot string) *api.Service {
	id, _, _ := strings.Cut(slot, ".")
	if svc := o.world.State.View().Service(id); !svc.GetRemoved() {
		return svc
	}
	return nil
}

// uses reports whether a slot that has had a volume is still declared with it. The copy of a global service belongs to
// its node for as long as any global service mounts the volume, or has tried to in its last rollout.
func (o *Oracle) uses(slot, id string) bool {
	mounts := func(svc *api.Service, slot string) bool {
		t := &api.Task{ServiceId: svc.GetId(), SlotId: slot, Version: svc.GetVersion()}
		return svc != nil && !svc.Removed && isOfNode(slot) == (svc.Spec.GetMode() == api.ModeGlobal) &&
			slices.Contains(o.mountsOf(t, svc.Spec.GetTask()), id)
	}
	if !isOfNode(slot) {
		return o.isDeclared(slot) && mounts(o.serviceOf(slot), slot)
	}
	stack, _, _ := strings.Cut(id, "/")
	_, key, _ := strings.Cut(slot, ".")
	return slices.ContainsFunc(o.world.State.View().ServicesOf(stack), func(svc *api.Service) bool {
		tried := &api.Service{Id: svc.Id, Spec: o.world.State.View().Rollout(svc.RolloutId).GetTo()}
		return mounts(svc, state.SlotID(svc.Id, key)) || !svc.Removed && mounts(tried, state.SlotID(svc.Id, key))
	})
}

// share reports whether the newest release has two slots as they run, and gives them the same copy of a volume.
func (o *Oracle) share(a, b, id string) bool {
	v := o.world.State.View()
	stack, name, _ := strings.Cut(id, "/")
	newest := v.Release(stack, v.Stack(stack).GetRelease())
	copies := spec.DeclaredVolume(newest.Spec, name).GetCopies()
	return newest.Outcome == api.OutcomeSucceeded && !isOfNode(b) && !o.isApart(id) &&
		(copies == api.CopiesOne || copies == "" && o.serviceOf(a) != o.serviceOf(b))
}

// isApart reports whether services that mount a volume can't run on one node. A plan only accepts that if it is shared,
// and each node then has a copy.
func (o *Oracle) isApart(id string) bool {
	stack, _, _ := strings.Cut(id, "/")
	services := o.world.State.View().ServicesOf(stack)
	return !slices.ContainsFunc(o.world.State.View().Nodes(), func(n *api.Node) bool {
		return !slices.ContainsFunc(services, func(svc *api.Service) bool {
			return svc.Spec.Mode != api.ModeGlobal && !spec.Fits(svc.Spec, n)
		})
	})
}

// isOutOfReach reports whether each node has its own copy of some data, and a slot may not run on the node of this one.
func (o *Oracle) isOutOfReach(slot string, d *dataset) bool {
	svc, node := o.serviceOf(slot), o.world.State.View().NodeNamed(d.copy.Host)
	return node != nil && !spec.Fits(svc.Spec, node) &&
		(o.isPerNode(&api.Task{ServiceId: svc.Id, Version: svc.Version}, d.id) || o.isApart(d.id))
}
