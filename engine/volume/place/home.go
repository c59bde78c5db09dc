package place

import (
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// The control loop asks for a task's Home before it calls the scheduler. There are four kinds of answer:
//
//   - Node is set: the task must run there, as when db.1 restarts and its data is on node a.
//   - Node and Loose are set: the task prefers that node, where it has a row but no data yet.
//   - Wait is set: the task can't be placed, as when a is down. This takes precedence over Node.
//   - Nothing is set: no data exists for the task, so the scheduler is free.
//
// Once the task has a node, the loop passes the same Home to Ledger.Record.

// Home is where a task has to run because of its data.
type Home struct {
	Node  string      // id; empty: any node
	Row   *api.Volume // the row on Node that sends the task there
	Own   bool        // Row is one of the task's own volumes, and not just one of its group's
	Loose bool        // Row holds no data, so another node will do if Node can't run the task
	Wait  *api.Phrase // why the task can't be placed

	// These two are only set after a search, and not for a slot that stays with its data.
	Group  *Group             // nil if the slot is in none
	Beside []*api.ServiceSpec // the global services that mount one of its volumes; their nodes are preferred

	svc      *api.Service
	version  string
	slot     string // id of the slot that the data belongs to
	key      string // of slot
	taskSlot string // id of the slot that the task runs in: slot, or its twin
	surge    string // the surge that slot belongs to; empty for a regular slot and its twin
	needs    []*need

	// These two are only set after a search as well.
	groups       *Groups // of the release that declares the task's version
	targetGroups *Groups // of the release that the service runs, or is being updated to
}

// need is one volume or folder of a task, with the rows that the task could get for it.
type need struct {
	spec.Data
	shared    bool          // all slots that mount it have one copy
	firm      []*api.Volume // if there are any, the task has to run on one of them
	loose     []*api.Volume // they hold no data, so the task only prefers them
	unused    bool          // firm has rows that no slot uses
	anyWillDo bool          // no operator has to choose between the rows of firm
}

// needsOf returns a need without rows for each volume and folder of the slot with a key.
func needsOf(data []spec.Data, key string) (needs []*need) {
	for _, d := range data {
		d.Name = d.NameInSlot(key)
		needs = append(needs, &need{Data: d})
	}
	return needs
}

// IsFixed reports whether a task with this home, which may be nil, can run on no other node.
func (h *Home) IsFixed() bool {
	if h == nil {
		return false
	}
	return h.Wait != nil || (h.Node != "" && !h.Loose)
}

// wasSearched reports whether the home is the result of a search. It isn't for a slot that stays with its data, nor
// for the task of a global service.
func (h *Home) wasSearched() bool { return h.groups != nil }

// goToOwn sends the task to the row of one of its own volumes.
func (h *Home) goToOwn(row *api.Volume) {
	h.Node = row.NodeId
	h.Row = row
	h.Own = true
}

// isListedAtHome reports whether each of the task's volumes has a firm row on h.Node that already lists a slot.
func (h *Home) isListedAtHome(slot string) bool {
	for _, n := range h.needs {
		if !listsSlot(rowOn(n.firm, h.Node), slot) {
			return false
		}
	}
	return true
}

// choiceOf returns the key in Ledger.chosen that reserves a row, so that other replicas in this pass don't take it too.
func (h *Home) choiceOf(row *api.Volume) choice {
	return choice{rowKey: row.Key(), service: h.svc.Id, surge: h.surge}
}

// addWait makes the task wait, unless it has a reason already or why is nil.
func (h *Home) addWait(why *api.Phrase) {
	if h.Wait == nil {
		h.Wait = why
	}
}

// Home returns where a task of a replicated service or a job has to run, or nil if it has no data. Only the task's slot
// and version count. The ledger remembers what it has chosen, for the later tasks of the pass.
func (l *Ledger) Home(svc *api.Service, t *api.Task) *Home {
	data := l.view.DataOf(svc.Id, t.Version)
	if len(data) == 0 {
		return nil
	}
	slotID, _ := state.TwinOf(t.SlotId) // a twin uses the data of its slot
	slot := l.view.Slot(slotID)
	key := strings.TrimPrefix(slotID, svc.Id+".")
	h := &Home{
		svc:      svc,
		version:  t.Version,
		slot:     slotID,
		key:      key,
		taskSlot: t.SlotId,
		surge:    slot.GetGroup(),
		needs:    needsOf(data, key),
	}
	// A service whose stable version is global is changing its mode. If it was replicated before that, the slot still
	// names its old node, but the global tasks may have written newer data on other nodes.
	if h.wasGlobal() || !l.tryToStay(h, slot.GetNodeId()) {
		l.search(h)
	}
	// A task for which the search has found no home must not take its twin's turn to choose one. A task that has a
	// home takes the turn even if an obstacle, such as a node that is down, makes it wait. Its twin then waits too.
	if h.Wait == nil {
		h.addWait(l.obstacle(h))
		h.addWait(l.takeTurnWithTwin(h))
	}
	return h
}

// tryToStay makes the node where a slot last ran its home if all of its data is there, and reports whether it is. This
// is the usual case, and reads only these rows.
func (l *Ledger) tryToStay(h *Home, node string) bool {
	var rows []*api.Volume
	for _, n := range h.needs {
		row := l.copyOn(l.idOn(h.svc.Stack, n.Data, node, ""), node) // "": no name for a removed node
		if !listsSlot(row, h.slot) {
			return false
		}
		// HoldsData goes by the node's last report. Written means that a task may have filled the copy since.
		if !HoldsData(row) && !row.Written {
			return false // the row has no data, so the search decides whether the task may leave it
		}
		rows = append(rows, row)
	}
	for i, n := range h.needs {
		n.firm = rows[i : i+1]
	}
	h.goToOwn(rows[0])
	return true
}

// search sets the home of a task from all rows of its data: the node of the copies that are its own or due to it, or
// else the node of its group, or else one that it was about to start on.
func (l *Ledger) search(h *Home) {
	h.groups = l.groupsOf(l.view.StackOf(h.svc, h.version))
	h.targetGroups = l.groupsOf(l.targetStack(h.svc))

	// The newer release's group comes first. Say that a release makes worker share a volume with web, and a task of
	// web's old version is placed meanwhile. It must not create the volume on a node where worker can't join it.
	grouping := h.targetGroups
	if grouping.Of(h.svc.Name, h.key) == nil {
		grouping = h.groups
	}
	h.Group = grouping.Of(h.svc.Name, h.key)
	for _, n := range h.needs {
		// A volume has a single copy if either release shares it. Beside is only a preference, and goes by the task's
		// own release.
		n.shared = h.groups.IsShared(n.Name) || h.targetGroups.IsShared(n.Name)
		if n.Kind != api.VolumeFolder { // a folder belongs to its host, and not to a global service there
			h.Beside = append(h.Beside, h.groups.Global(n.Name)...)
		}
	}

	// This needs a second loop, because the search for one volume reads whether the others are shared.
	for _, n := range h.needs {
		l.findCandidates(h, n)
	}
	l.chooseNode(h)
	if h.Wait != nil {
		return
	}
	if h.Node != "" {
		// Some of the task's volumes have decided on the node, and those that it lacks there would start empty. That
		// must neither pass over a copy on another node, nor create a shared volume on two nodes in this pass. The
		// reservation is made even if the check makes the task wait. It ends with the pass.
		h.addWait(l.checkNoneIsPassedOver(h, h.Node))
		h.addWait(l.reserveNewShared(h))
		return
	}

	// None of the task's own volumes has data for it.
	if h.Group != nil {
		l.followGroup(h, grouping)
	}
	if h.Node == "" {
		l.preferLooseRow(h)
	}
}

// preferLooseRow sends a task to the first loose row of its volumes, if there is one.
func (l *Ledger) preferLooseRow(h *Home) {
	for _, n := range h.needs {
		if len(n.loose) > 0 {
			h.goToOwn(n.loose[0])
			h.Loose = true
			l.chosen[h.choiceOf(h.Row)] = true
			return
		}
	}
}

// targetStack returns the stack that a service runs, or is being updated to. A release that is rolling back doesn't
// count.
func (l *Ledger) targetStack(svc *api.Service) *api.StackSpec {
	if release := l.view.Underway(svc.Stack); release.GetPhase() == api.PhaseForward {
		return release.Spec
	}
	return l.view.StackOf(svc, svc.Version)
}

// GlobalHome returns the home of a global service's task on a node, or nil if it has no data. There is no node to
// choose, but the task may have to wait. It also returns nil for a nil node, and until the cluster records volumes.
func (l *Ledger) GlobalHome(svc *api.Service, t *api.Task, node *api.Node) *Home {
	needs := needsOf(l.view.DataOf(svc.Id, t.Version), node.GetName())
	if len(needs) == 0 || node == nil || !l.recorded {
		return nil
	}
	h := &Home{Node: node.Id, svc: svc, slot: t.SlotId, taskSlot: t.SlotId, key: node.Name, needs: needs}
	for _, n := range needs {
		l.offerFormerVolumes(svc.Stack, n.Data)
		h.addWait(l.globalObstacle(l.idOn(svc.Stack, n.Data, node.Id, ""), node))
	}
	return h
}
