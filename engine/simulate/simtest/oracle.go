package simtest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/spec"
	"orch/engine/state"
)

// trashTime is how long data that was replaced or removed must stay on its disk.
const trashTime = 48 * time.Hour

// Oracle judges what happens to data. It sees the disks, the tasks that mount them and the answers to an operator's
// commands. It never looks at what the cluster's rows say.
type Oracle struct {
	world     *simulate.World
	sets      []*dataset
	copies    map[*simulate.Copy]*history
	destroyed []*simulate.Copy // by faults
	// rejoined has the hosts that were removed. The cluster forgets their trash, and may use what they bring back.
	rejoined map[string]bool
	// readsHost has the ids of tasks and folders for which isOfHost held at the start. They stay where they are.
	readsHost map[string]bool
	// placedUnder has the playbook of each task's version at the time when the task got its node.
	placedUnder map[string]*api.StackSpec
	// chosenBySpare has the ids of volumes and nodes, joined, where a task was placed that needn't take unused data.
	chosenBySpare map[string]bool
	// unplanned is set once mounts have changed while a volume had several copies. Whether services can share those is
	// for a plan to refuse, and these tests make none.
	unplanned bool
	Mistake   error // the first one
}

// dataset is data that tasks go on writing to, from one copy to the next. A volume has several if it has a copy for
// each node of its service.
type dataset struct {
	id     string
	copy   *simulate.Copy   // that was mounted last
	writes []simulate.Write // all that were acknowledged
	slots  []string         // whose tasks have had it last
	known  bool             // the leader has had a report of it
	// seenEmpty is set once the leader has had a report of its copy from before the first write.
	seenEmpty bool
	// optional is set once tasks may do without it: it is declared with on_remove = "delete", or was destroyed before
	// the cluster knew of it.
	optional bool
	// strangers are the tasks that had their nodes before the data began, and whose services had dropped the volume by
	// then. No playbook has them share it.
	strangers []string
}

// history is what the oracle remembers of a copy.
type history struct {
	used      bool      // it has had data of tasks or of an operator, not just what an operation was copying
	spareFrom time.Time // it may have been in use until then
	givenUp   bool      // an operator has replaced, removed or abandoned it
	purged    bool      // an operator has asked for that
	moved     bool      // tasks have gone on with another copy
	untouched bool      // a move has made it, and no task has started on it
	ofNode    bool      // an operator has chosen another copy for all but global services
}

// NewOracle returns an oracle that is the witness of a world. Pass it each entry with Committed.
func NewOracle(w *simulate.World) *Oracle {
	o := &Oracle{
		world: w, copies: map[*simulate.Copy]*history{}, rejoined: map[string]bool{}, readsHost: map[string]bool{},
		placedUnder: map[string]*api.StackSpec{}, chosenBySpare: map[string]bool{},
	}
	w.Witness = o
	return o
}

func (o *Oracle) failf(format string, args ...any) {
	if o.Mistake == nil {
		o.Mistake = fmt.Errorf(format, args...)
	}
}

func (o *Oracle) history(c *simulate.Copy) *history {
	if o.copies[c] == nil {
		o.copies[c] = &history{}
	}
	return o.copies[c]
}

func where(c *simulate.Copy) string { return c.Name + " on " + c.Host }

// isIn reports whether a copy has all of the data.
func (d *dataset) isIn(c *simulate.Copy) bool {
	n := len(d.writes)
	return n > 0 && len(c.Writes) >= n && c.Writes[n-1] == d.writes[n-1]
}

// matters reports whether a task must not do without the data.
func (d *dataset) matters() bool { return len(d.writes) > 0 && !d.optional }

// Started implements simulate.Witness.
func (o *Oracle) Started(t *api.Task, uses []simulate.Use) {
	if slot, isTwin := state.TwinOf(t.SlotId); isTwin { // it must have the data of its slot
		t = proto.CloneOf(t)
		t.SlotId = slot
	}
	for _, u := range uses {
		if o.readsHost[t.Id+u.ID] = o.isOfHost(t, u); o.readsHost[t.Id+u.ID] {
			continue
		}
		o.checkOthers(t, u)
		o.checkData(t, u)
		h := o.history(u.Copy)
		h.used, h.spareFrom, h.untouched = h.used || len(u.Copy.Writes) > 0, o.world.Now, false
	}
}

// isOfHost reports whether a task only reads a folder that no other service writes to on one node. That is
// configuration of its host, not data.
func (o *Oracle) isOfHost(t *api.Task, u simulate.Use) bool {
	v := o.world.State.View()
	svc := v.Service(t.ServiceId)
	writes := func(s *api.ServiceSpec) bool {
		other := s.Name != svc.GetName() && s.Mode != api.ModeGlobal
		return other && slices.ContainsFunc(s.Task.Mounts, func(m *api.Mount) bool {
			return !m.ReadOnly && api.VolumeID(svc.Stack, m.Source) == u.ID
		})
	}
	return u.Kind == api.VolumeFolder && u.ReadOnly &&
		(isOfNode(t.SlotId) || !slices.ContainsFunc(o.playbookOf(t).GetServices(), writes))
}

// playbookOf returns the newest playbook with a task's version, or nil.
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

// checkData checks that a task starts with the data that it should have, and notes that it has it.
func (o *Oracle) checkData(t *api.Task, u simulate.Use) {
	c := u.Copy
	var found, own, spare *dataset
	for _, d := range o.sets {
		switch has := slices.Contains(d.slots, t.SlotId); {
		case d.id != u.ID:
		case d.copy == c:
			found = d
		case d.matters() && has:
			own = d
		case d.matters() && o.isDue(t, d) && !slices.Contains(d.strangers, t.Id):
			spare = d
		}
	}
	hasData := slices.ContainsFunc(o.sets, func(d *dataset) bool { return d.id == u.ID && d.matters() })
	switch h := o.history(c); {
	case h.givenUp && !o.rejoined[c.Host] && len(c.Writes) > 0 && u.Kind == api.VolumeManaged:
		o.failf("%s starts on %s, which an operator has given up", t.Id, where(c))
	case own != nil:
		o.failf("%s starts on %s with %d writes, but its data is %s with %d",
			t.Id, where(c), len(c.Writes), where(own.copy), len(own.writes))
	case found == nil && spare != nil:
		o.failf("%s starts on %s with %d writes, but there is data: %s",
			t.Id, where(c), len(c.Writes), where(spare.copy))
	case found == nil && h.moved && u.Kind == api.VolumeManaged && (hasData || !o.rejoined[c.Host]):
		o.failf("%s starts on %s, which is outdated", t.Id, where(c))
	case found == nil:
		found = &dataset{id: u.ID, copy: c, writes: c.Writes, optional: IsTemporary(u.ID), strangers: o.strangers(u.ID)}
		o.sets = append(o.sets, found)
	}
	if found == nil {
		return
	}
	delete(o.chosenBySpare, u.ID+t.NodeId) // those that join it now find this data
	o.history(c).givenUp, o.history(c).moved = false, false
	if o.isPerNode(t, u.ID) { // a later service with the name of a removed one may succeed any of several
		found.slots = slices.DeleteFunc(found.slots, func(slot string) bool {
			service, key, _ := strings.Cut(slot, ".")
			svc := o.world.State.View().Service(service)
			return (svc == nil || svc.Removed) && state.SlotID(t.ServiceId, key) == t.SlotId
		})
	}
	o.assign(t.SlotId, found)
}

// strangers returns the placed tasks of services that no longer mount a volume, or that the newest release drops.
func (o *Oracle) strangers(id string) (tasks []string) {
	v := o.world.State.View()
	for _, t := range v.Tasks() {
		stack, name := spec.SplitServiceID(t.ServiceId)
		isDropped := spec.Find(v.Release(stack, v.Stack(stack).GetRelease()).GetSpec().GetServices(), name) == nil
		mounts := func(m *api.Mount) bool { return api.VolumeID(stack, state.NamesOf(v, t).Fill(m.Source)) == id }
		if t.NodeId != "" &&
			(isDropped || !slices.ContainsFunc(v.Service(t.ServiceId).GetSpec().GetTask().GetMounts(), mounts)) {
			tasks = append(tasks, t.Id)
		}
	}
	return tasks
}

// assign notes which data of a volume a slot has.
func (o *Oracle) assign(slot string, to *dataset) {
	for _, d := range o.sets {
		if d.id == to.id {
			d.slots = slices.DeleteFunc(d.slots, func(s string) bool { return s == slot })
		}
	}
	to.slots = append(to.slots, slot)
}

// Removed notes that a host has left the cluster. What it has that was never adopted leaves with it. So does an
// unused copy that it has only ever reported as empty, if it is up: the cluster knows of no data there.
func (o *Oracle) Removed(n *api.Node) {
	o.rejoined[n.Name] = true
	o.releaseHosts()
	for _, d := range o.sets {
		seemsNeedless := d.seenEmpty && n.Status == api.NodeUp && !slices.ContainsFunc(d.slots, o.isDeclared)
		d.optional = d.optional || d.copy.Host == n.Name && (d.copy.Unowned || seemsNeedless) && !d.known
	}
}

// Reshaping is called before a release that changes who mounts what.
func (o *Oracle) Reshaping() {
	seen := map[string]bool{}
	for _, d := range o.sets {
		o.unplanned, seen[d.id] = o.unplanned || seen[d.id], true
	}
	v, nodes := o.world.State.View(), map[string]string{} // by volume: tasks may be about to create copies
	for _, t := range v.Tasks() {
		if t.NodeId == "" || !state.Live(t) || isOfNode(t.SlotId) {
			continue
		}
		for _, d := range v.TaskData(t) {
			o.unplanned, nodes[d.Name] = o.unplanned || cmp.Or(nodes[d.Name], t.NodeId) != t.NodeId, t.NodeId
		}
	}
}

// releaseHosts notes that services or nodes have changed. The folders that only global ones have used belong to
// their hosts again.
func (o *Oracle) releaseHosts() {
	for _, d := range o.sets {
		tied := slices.ContainsFunc(d.slots, func(s string) bool { return !isOfNode(s) })
		d.optional = d.optional || d.copy.ID == "" && !tied
	}
}

// isDue reports whether a task whose slot has no data yet must get this data instead of an empty volume. It needn't if
// each node has its own: that of a global service, of another slot of the task's service, or see isKeptApart.
func (o *Oracle) isDue(t *api.Task, d *dataset) bool {
	v := o.world.State.View()
	if isOfNode(t.SlotId) { // its service may have another mode by now
		return d.copy.Host == v.Node(t.NodeId).GetName()
	}
	if len(d.slots) == 0 { // another replica may get it, or another service if each node has its own
		isTaken := func(other *api.Task) bool {
			return o.isPerNode(t, d.id) && other.ServiceId != t.ServiceId && state.Wanted(other) &&
				v.Node(other.NodeId).GetName() == d.copy.Host &&
				spec.Mounts(v.Version(other.ServiceId, other.Version).GetTask(), d.id[strings.Index(d.id, "/")+1:])
		}
		return !slices.ContainsFunc(v.Tasks(), isTaken) && !o.chosenBySpare[d.id+t.NodeId] &&
			v.Service(t.ServiceId).GetSpec().GetReplicas() < 2 && strings.HasSuffix(t.SlotId, ".1")
	}
	return !slices.ContainsFunc(d.slots, func(slot string) bool {
		_, key, _ := strings.Cut(slot, ".")
		heir := state.SlotID(t.ServiceId, key) // the slot itself, or the one that succeeds it in a renamed service
		return isOfNode(slot) || o.isKeptApart(t, slot, d.id) ||
			heir != t.SlotId && (heir == slot || state.Declared(v.Slot(heir)))
	})
}

// isKeptApart reports whether a task's playbook gives each node a copy of a volume, and still mounts it in the service
// of another slot. The data of a service that was renamed or removed stays due.
func (o *Oracle) isKeptApart(t *api.Task, slot, id string) bool {
	stack, name, _ := strings.Cut(id, "/")
	keepsApart := func(playbook *api.StackSpec) bool {
		return spec.DeclaredVolume(playbook, name).GetCopies() == api.CopiesPerNode &&
			slices.ContainsFunc(playbook.Services, func(s *api.ServiceSpec) bool {
				return strings.HasPrefix(slot, spec.ServiceID(stack, s.Name)+".") && spec.Mounts(s.Task, name)
			})
	}
	return keepsApart(o.playbookOf(t)) || keepsApart(o.placedUnder[t.Id])
}

func (o *Oracle) isPerNode(t *api.Task, id string) bool {
	_, name, _ := strings.Cut(id, "/")
	return spec.DeclaredVolume(o.playbookOf(t), name).GetCopies() == api.CopiesPerNode
}

// HasChoice reports whether a slot has never had a volume, while slots that were scaled away have left several copies
// with data. Only an operator may choose between those.
func (o *Oracle) HasChoice(slot, id string) bool {
	left := 0
	for _, d := range o.sets {
		switch {
		case d.id != id:
		case slices.Contains(d.slots, slot):
			return false
		case len(d.writes) > 0 && !slices.ContainsFunc(d.slots, o.isDeclared):
			left++
		}
	}
	return left > 1
}

// isDeclared reports whether the stack still wants a slot.
func (o *Oracle) isDeclared(slot string) bool {
	v := o.world.State.View()
	return state.Declared(v.Slot(slot)) && !v.Service(v.Slot(slot).ServiceId).GetRemoved()
}

// isOfNode reports whether a slot is of a global service.
func isOfNode(slot string) bool {
	slot = strings.TrimSuffix(slot, "+")
	return slot[len(slot)-1] > '9'
}

// Wrote implements simulate.Witness.
func (o *Oracle) Wrote(c *simulate.Copy) {
	h := o.history(c)
	if h.moved && !h.givenUp {
		o.failf("%s writes to %s, but the data has moved on", c.Writes[len(c.Writes)-1].By, where(c))
	}
	for _, d := range o.sets {
		if d.copy == c {
			d.writes, h.used = c.Writes, true
			if !d.optional {
				h.spareFrom = o.world.Now
			}
		}
	}
}

// Reported implements simulate.Witness.
func (o *Oracle) Reported(host string, r *api.VolumeReport) {
	for _, d := range o.sets {
		for _, h := range r.Held {
			if d.copy.Host == host && h.Place == d.copy.Name && !h.Unowned {
				d.known, d.seenEmpty = d.known || !h.Empty, d.seenEmpty || h.Empty
				// The cluster forgets a folder that nothing uses and that it only knows as empty.
				isUnused := !slices.ContainsFunc(d.slots, o.isDeclared) &&
					o.world.State.View().DeclarationOf(&api.Volume{Id: d.id}) != state.Pinned
				d.optional = d.optional || d.copy.ID == "" && h.Empty && !d.known && isUnused
			}
		}
	}
}

// Erasing implements simulate.Witness.
func (o *Oracle) Erasing(c *simulate.Copy) {
	h := o.history(c)
	if !h.used || len(c.Writes) == 0 || h.untouched && h.givenUp { // its node only hears that the move is over
		return
	}
	if c.ID == "" {
		o.failf("an agent erases %s, which orch doesn't manage", where(c))
	}
	if age := o.world.Now.Sub(h.spareFrom); age < trashTime && !h.purged {
		o.failf("an agent erases %s after %s", where(c), age)
	}
	for _, d := range o.sets {
		if d.copy == c && d.matters() {
			o.failf("an agent erases %s, which has current data", where(c))
		}
	}
}

// HasLeft reports whether a host was ever removed from the cluster.
func (o *Oracle) HasLeft(host string) bool { return o.rejoined[host] }
