package place

import (
	"cmp"
	"slices"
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
	slot, key string
	user      string  // id of the task's own slot: slot, or its twin
	groups    *Groups // nil if the rows of its own decide
	needs     []*need
}

// IsFixed reports whether a task with this home, which may be nil, can run on no other node.
func (h *Home) IsFixed() bool { return h != nil && (h.Node != "" && !h.Loose || h.Wait != nil) }

// need is one volume or folder of a task, with the rows that could be meant.
type need struct {
	spec.Data
	shared bool
	firm   []*api.Volume // the task has to run on one of them
	loose  []*api.Volume // they hold no data
	unused bool          // firm has rows that no slot uses
}

// Home returns where a task of a replicated service or a job has to run, or nil if it has no data. Only the task's slot
// and version count.
func (l *Ledger) Home(svc *api.Service, t *api.Task) *Home {
	data := l.view.DataOf(svc.Id, t.Version)
	if len(data) == 0 {
		return nil
	}
	id, _ := state.TwinOf(t.SlotId)
	h := &Home{svc: svc, slot: id, user: t.SlotId, key: strings.TrimPrefix(id, svc.Id+".")}
	for _, d := range data {
		d.Name = d.NameInSlot(h.key)
		h.needs = append(h.needs, &need{Data: d})
	}
	slot := l.view.Slot(id)
	if !l.stays(h, slot.GetNodeId()) {
		h.groups = l.groupsOf(svc.Stack, l.releaseOf(svc, t.Version))
		l.find(h, t.Version, slot.GetGroup() != "")
	}
	if h.Wait == nil {
		h.Wait = cmp.Or(l.obstacle(h), l.awaitTwin(h))
	}
	return h
}

// releaseOf returns the release that says what a version of a service shares. During a rollout, new slots may still get
// the previous version, or already that of a rollback which waits for its turn.
func (l *Ledger) releaseOf(svc *api.Service, version string) uint64 {
	if version != svc.Version && version == svc.StableVersion && l.view.Release(svc.Stack, svc.StableRelease) != nil {
		return svc.StableRelease
	}
	if r := l.view.Rollout(svc.RolloutId); version != svc.Version && r.GetPlain() && version == r.ToVersion {
		return max(r.Release, svc.Release)
	}
	return svc.Release
}

// stays reports whether all of a slot's data is on the node where it last ran, and makes that its home. This is the
// usual case, and reads only these rows.
func (l *Ledger) stays(h *Home, node string) bool {
	var rows []*api.Volume
	for _, n := range h.needs {
		row := l.on(l.idOn(h.svc.Stack, n.Data, node, ""), node)
		if !lists(row, h.slot) || !HoldsData(row) {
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

// find sets the home of a task from all rows of its data, and those of its group.
func (l *Ledger) find(h *Home, version string, surge bool) {
	for _, n := range h.needs {
		undeclared := !h.groups.uses(h.svc.Name, h.key, n.Name) // the task is of yet another release
		n.shared = !h.groups.IsPerNode(n.Name) &&
			(l.isShared(h, n.Name) || l.isStillShared(h, n) || undeclared && len(h.groups.mounters[n.Name]) > 0)
	}
	// A task of the previous version joins the group that its slot is about to have, or its data would stay apart.
	grouping := l.groupsOf(h.svc.Stack, max(h.svc.Release, l.releaseOf(h.svc, version)))
	if h.Group = grouping.Of(h.svc.Name, h.key); h.Group == nil {
		grouping, h.Group = h.groups, h.groups.Of(h.svc.Name, h.key)
	}
	for _, n := range h.needs {
		l.candidates(h, n, version, surge)
		if n.Kind != api.VolumeFolder {
			h.Beside = append(h.Beside, h.groups.global[n.Name]...)
		}
	}
	if l.choose(h); h.Wait != nil {
		return
	}
	if h.Node != "" {
		h.Wait = l.claimShared(h)
	} else if h.Group != nil {
		l.follow(h, grouping, version)
	}
	if h.Node == "" {
		h.Wait = l.awaitKeepers(h)
	}
	for _, n := range h.needs {
		if h.Node == "" && len(n.loose) > 0 {
			h.Node, h.Row, h.Own, h.Loose = n.loose[0].NodeId, n.loose[0], true, true
			l.claimed[h.Row.Key()] = h.svc.Id
		}
	}
}

// awaitKeepers returns a wait if the release in progress drops a task's service, but keeps data of the task or its
// group that doesn't exist yet. The services that keep it are in no group with the task, and might create it elsewhere.
func (l *Ledger) awaitKeepers(h *Home) *api.Phrase {
	r := l.view.Release(h.svc.Stack, l.view.Stack(h.svc.Stack).GetRelease())
	if r == nil || r.Outcome != "" || r.Phase != api.PhaseForward {
		return nil
	}
	newest := l.groupsOf(r.Stack, r.Number)
	if newest.services[h.svc.Name] != nil {
		return nil
	}
	var names []string
	if h.Group != nil {
		names = slices.Clone(h.Group.Shared)
	}
	for _, n := range h.needs {
		if len(l.Rows(h.svc.Stack, n.Data)) == 0 {
			names = append(names, n.Name)
		}
	}
	for _, name := range names {
		if len(newest.mounters[name]) > 0 {
			return phrase.AwaitsKeepers(name)
		}
	}
	return nil
}

// claimShared decides that the shared data which a task still lacks is created beside its own. It returns a wait if an
// earlier task of this pass has chosen another node for it.
func (l *Ledger) claimShared(h *Home) *api.Phrase {
	for _, n := range h.needs {
		if !n.shared || len(n.firm) > 0 || api.PerTask(n.Name) {
			continue
		}
		id := api.VolumeID(h.svc.Stack, n.Name)
		if first := l.beside[id]; first == nil {
			l.beside[id] = h.Row
		} else if first.NodeId != h.Node {
			return phrase.VolumesApart(first.Id, l.NodeName(first), h.Row.Id, l.NodeName(h.Row))
		}
	}
	return nil
}

// isShared reports whether a slot shares data with another service. A slot that is added during a rollout starts at the
// previous version, whose release has neither that slot nor the services that share the data now.
func (l *Ledger) isShared(h *Home, name string) bool {
	if own := h.groups.services[h.svc.Name]; h.groups.IsShared(name) || own == nil || declares(own, h.key) {
		return h.groups.IsShared(name)
	}
	return l.groupsOf(h.svc.Stack, h.svc.Release).IsShared(name) ||
		slices.ContainsFunc(h.groups.users[name], func(m Member) bool { return m.Service.Name != h.svc.Name })
}

// isStillShared reports whether a slot's data is used by a slot that another service has beyond its count, as before it
// is scaled down. The release's groups don't know that slot.
func (l *Ledger) isStillShared(h *Home, n *need) bool {
	for name := range l.survey(h.groups, h.svc.Stack, n.Data).usedBy {
		if name != h.svc.Name && !slices.Contains(h.groups.mounters[n.Name], h.groups.services[name]) {
			return true
		}
	}
	return false
}

// choose sets the node that has all of a task's data, or the reason why there isn't exactly one.
func (l *Ledger) choose(h *Home) {
	var first *need
	var rows []*api.Volume // of first, on the nodes that are left
	for _, n := range h.needs {
		if len(n.firm) == 0 {
			continue
		}
		if first == nil {
			first, rows = n, n.firm
			continue
		}
		both := only(rows, func(row *api.Volume) bool { return rowOn(n.firm, row.NodeId) != nil })
		if len(both) == 0 {
			a, b := rows[0], n.firm[0]
			h.Wait = cmp.Or(l.problem(a), l.problem(b), phrase.VolumesApart(a.Id, l.NodeName(a), b.Id, l.NodeName(b)))
			return
		}
		rows = both
	}
	if first == nil {
		return
	}
	if len(rows) > 1 {
		if suited := only(rows, func(row *api.Volume) bool { return l.suits(h, row) }); len(suited) > 0 {
			rows = suited
		}
	}
	anyWillDo := !first.unused && h.groups.MayStaySpread(first.Name)
	if len(rows) > 1 && !anyWillDo && !l.oneForEach(h, first, len(rows)) {
		h.Wait = l.awaitChoice(rows, first.unused)
		return
	}
	h.Node, h.Row, h.Own = rows[0].NodeId, rows[0], true
	for _, n := range h.needs {
		if row := rowOn(n.firm, h.Node); row != nil && n.unused {
			l.claimed[row.Key()] = h.svc.Id
		}
	}
}

// suits reports whether the constraints of a task and its group allow the node of a row. A removed node may be meant,
// too.
func (l *Ledger) suits(h *Home, row *api.Volume) bool {
	n := l.view.Node(row.NodeId)
	return n == nil || spec.Fits(h.svc.Spec, n) && h.Group.Suits(n)
}

// oneForEach reports whether a service has enough slots without a copy to use all of so many unused ones. Then none is
// passed over, whichever slot gets it.
func (l *Ledger) oneForEach(h *Home, n *need, copies int) bool {
	if !n.unused || n.shared {
		return false
	}
	s := l.survey(h.groups, h.svc.Stack, n.Data)
	claimed := len(only(s.unused, func(row *api.Volume) bool { return l.claimed[row.Key()] == h.svc.Id }))
	return copies <= len(h.groups.users[n.Name])-s.users[h.svc.Name]-claimed
}

// follow sends a task that has no data yet to the node of its group's data.
func (l *Ledger) follow(h *Home, groups *Groups, version string) {
	rank := func(row *api.Volume, firm bool) (n int) {
		for _, good := range []bool{firm, l.view.Node(row.NodeId) != nil && l.suits(h, row)} {
			if n *= 2; good {
				n++
			}
		}
		return n
	}
	best, seen := -1, map[string]bool{}
	for _, m := range h.Group.Members {
		for _, d := range groups.Data(m) {
			if seen[d.Name] {
				continue
			}
			seen[d.Name] = true
			s := l.survey(groups, h.svc.Stack, d)
			for _, row := range slices.Concat(s.used, only(s.unused, HoldsData)) {
				firm := !l.isLoose(h, row, version, true)
				if r := rank(row, firm); r > best {
					best, h.Node, h.Row, h.Loose = r, row.NodeId, row, !firm
				}
			}
		}
	}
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
			if t := l.leaving(row, svc); t != nil && n.Writes && !n.Shared {
				h.Wait = cmp.Or(h.Wait, phrase.VolumeInUse(t.Id, row.Name()))
			}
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
