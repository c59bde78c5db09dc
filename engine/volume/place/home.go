package place

import (
	"cmp"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Home is where a task has to run because of its data.
type Home struct {
	Node  string      // id; empty: any node
	Row   *api.Volume // on Node: of the task's data if Own is set, otherwise of its group's
	Own   bool
	Loose bool        // Row holds no data, so another node will do if Node can't run the task
	Wait  *api.Phrase // why the task can't be placed
	// Group is set if the task's slot is in one, and the rows of its own don't decide.
	Group *Group
	// Beside has the global services that mount one of its volumes, likewise.
	Beside []*api.ServiceSpec

	svc       *api.Service
	version   string
	slot, key string
	user      string  // id of the task's own slot: slot, or its twin
	surge     string  // the one that slot belongs to; empty for a regular slot and its twin
	groups    *Groups // of the release that declares the version; nil if the rows of its own decide
	next      *Groups // of the release that the service is heading for
	needs     []*need
}

// IsFixed reports whether a task with this home, which may be nil, can run on no other node.
func (h *Home) IsFixed() bool { return h != nil && (h.Node != "" && !h.Loose || h.Wait != nil) }

// need is one volume or folder of a task, with the rows that could be meant.
type need struct {
	spec.Data
	shared    bool          // all slots that mount it have one copy
	firm      []*api.Volume // the task has to run on one of them
	loose     []*api.Volume // they hold no data
	unused    bool          // firm has rows that no slot uses
	anyWillDo bool          // no operator has to choose between the rows of firm
}

// Home returns where a task of a replicated service or a job has to run, or nil if it has no data. Only the task's slot
// and version count.
func (l *Ledger) Home(svc *api.Service, t *api.Task) *Home {
	data := l.view.DataOf(svc.Id, t.Version)
	if len(data) == 0 {
		return nil
	}
	id, _ := state.TwinOf(t.SlotId)
	h := &Home{svc: svc, version: t.Version, slot: id, user: t.SlotId, key: strings.TrimPrefix(id, svc.Id+".")}
	for _, d := range data {
		d.Name = d.NameInSlot(h.key)
		h.needs = append(h.needs, &need{Data: d})
	}
	slot := l.view.Slot(id)
	wasGlobal := svc.StableSpec.GetMode() == api.ModeGlobal // its data may have moved on since the slot last ran
	if h.surge = slot.GetGroup(); wasGlobal || !l.stays(h, slot.GetNodeId()) {
		l.find(h)
	}
	if h.Wait == nil {
		h.Wait = cmp.Or(l.obstacle(h), l.awaitTwin(h))
	}
	return h
}

// stays reports whether all of a slot's data is on the node where it last ran, and makes that its home. This is the
// usual case, and reads only these rows.
func (l *Ledger) stays(h *Home, node string) bool {
	var rows []*api.Volume
	for _, n := range h.needs {
		row := l.on(l.idOn(h.svc.Stack, n.Data, node, ""), node)
		if !lists(row, h.slot) || !HoldsData(row) && !row.Written {
			return false
		}
		rows = append(rows, row)
	}
	for i, n := range h.needs {
		n.firm = rows[i : i+1]
	}
	h.Node, h.Row, h.Own = node, rows[0], true
	return true
}

// find sets the home of a task from all rows of its data: the node of the copies that are its own or due to it, or else
// the node of its group, or else one that it was about to start on.
func (l *Ledger) find(h *Home) {
	// A task of an earlier version shares what its stack is about to share, or its data would stay apart.
	h.groups, h.next = l.groupsOf(l.view.StackOf(h.svc, h.version)), l.groupsOf(l.heading(h.svc))
	grouping := h.next
	if h.Group = grouping.Of(h.svc.Name, h.key); h.Group == nil {
		grouping, h.Group = h.groups, h.groups.Of(h.svc.Name, h.key)
	}
	for _, n := range h.needs {
		n.shared = h.groups.IsShared(n.Name) || h.next.IsShared(n.Name)
	}
	for _, n := range h.needs {
		if l.candidates(h, n); n.Kind != api.VolumeFolder {
			h.Beside = append(h.Beside, h.groups.global[n.Name]...)
		}
	}
	switch l.choose(h); {
	case h.Wait != nil:
		return
	case h.Node != "":
		h.Wait = cmp.Or(l.passesOver(h, h.Node), l.claimShared(h))
	case h.Group != nil:
		l.follow(h, grouping)
	}
	for _, n := range h.needs {
		if h.Node == "" && len(n.loose) > 0 {
			h.Node, h.Row, h.Own, h.Loose = n.loose[0].NodeId, n.loose[0], true, true
			l.claimed[choice{h.Row.Key(), h.svc.Id, h.surge}] = true
		}
	}
}

// heading returns the stack that a service runs, or is being updated to.
func (l *Ledger) heading(svc *api.Service) *api.StackSpec {
	if r := l.view.Underway(svc.Stack); r.GetPhase() == api.PhaseForward {
		return r.Spec
	}
	return l.view.StackOf(svc, svc.Version)
}

// Everywhere returns the home of a global service's task on a node, or nil if it has no data.
func (l *Ledger) Everywhere(svc *api.Service, t *api.Task, node *api.Node) *Home {
	h := &Home{Node: node.GetId(), svc: svc, slot: t.SlotId, user: t.SlotId, key: node.GetName()}
	for _, d := range l.view.DataOf(svc.Id, t.Version) {
		d.Name = d.NameInSlot(h.key)
		h.needs = append(h.needs, &need{Data: d})
	}
	if len(h.needs) == 0 || node == nil || !l.recorded {
		return nil
	}
	for _, n := range h.needs {
		l.offer(svc.Stack, n.Data)
		id := l.idOn(svc.Stack, n.Data, node.Id, "")
		if row := l.on(id, node.Id); row != nil {
			h.Wait = cmp.Or(h.Wait, Fault(l.view, row))
			if row.Operation.Halts() { // Apply would refuse to place it
				h.Wait = cmp.Or(h.Wait, phrase.AwaitsVolumeOperation(row.Id))
			}
			continue
		}
		for _, row := range l.copiesOf(id).live { // a host of this name may have had it
			if row.NodeName == node.Name && (row.Exists || HoldsData(row)) && l.view.Node(row.NodeId) == nil {
				h.Wait = cmp.Or(h.Wait, l.problem(row))
			}
		}
	}
	return h
}
