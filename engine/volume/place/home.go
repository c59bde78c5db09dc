package place

import (
	"cmp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Home is where a task has to run because of its data. The control loop asks for it before it calls the scheduler, and
// passes it to Ledger.Record once the task has a node. There are four kinds:
//
//   - Node is set: the task must run there, as when db.1 restarts and its data is on node a.
//   - Node and NodeIsOptional are set: the task prefers that node, where it has a row but no data yet.
//   - Wait is set: the task can't be placed, as when a is down. This takes precedence over Node.
//   - Nothing is set: no data exists for the task, so the scheduler is free.
type Home struct {
	Node           string      // id; empty: any node
	Row            *api.Volume // the row on Node that sends the task there
	Own            bool        // Row is one of the task's own volumes, and not just one of its group's
	NodeIsOptional bool        // Row holds no data, so another node will do if Node can't run the task
	Wait           *api.Phrase // why the task can't be placed

	task      *task
	boundRows []*api.Volume // for each of task.volumes, the row on Node that the task is bound to, or nil

	// The rest is nil for a task that has no choice of nodes, because it stays with its data or is global.
	Group   *Group             // also nil if the slot is in none
	Globals []*api.ServiceSpec // the global services that mount one of its volumes; their nodes are preferred
	search  *search
}

// task is what placement needs to know about a task.
type task struct {
	svc      *api.Service
	version  string
	slot     string      // id of the slot that it runs in
	dataSlot string      // id of the slot whose data it uses: web.2 for the twin web.2+, otherwise the same as slot
	key      string      // of dataSlot
	surge    string      // the surge that dataSlot belongs to; empty for a regular slot
	volumes  []spec.Data // including folders, with the key filled into their names
}

// IsFixed reports whether a task with this home, which may be nil, can run on no other node.
func (h *Home) IsFixed() bool {
	if h == nil {
		return false
	}
	return h.Wait != nil || (h.Node != "" && !h.NodeIsOptional)
}

// isListedInAllRows reports whether the task is bound to a row of each of its volumes, and all of them list a slot.
func (h *Home) isListedInAllRows(slot string) bool {
	for _, row := range h.boundRows {
		if !listsSlot(row, slot) {
			return false
		}
	}
	return true
}

// Home returns where a task of a replicated service or a job has to run, or nil if it has no data. Only the task's slot
// and version count. The ledger remembers what it has chosen, for the later tasks of the pass.
func (l *Ledger) Home(svc *api.Service, t *api.Task) *Home {
	data := l.view.DataOf(svc.Id, t.Version)
	if len(data) == 0 {
		return nil
	}
	slotID, _ := state.TwinOf(t.SlotId)
	slot := l.view.Slot(slotID)
	key := strings.TrimPrefix(slotID, svc.Id+".")
	unplaced := &task{
		svc: svc, version: t.Version, slot: t.SlotId, dataSlot: slotID, key: key, surge: slot.GetGroup(),
		volumes: namedForSlot(data, key),
	}
	home := l.homeOnLastNode(unplaced, slot.GetNodeId())
	if home == nil {
		home = l.newSearch(unplaced).findHome()
	}
	if home.Wait != nil {
		return home // it has chosen no node, so its twin still may
	}
	// A task with an obstacle, such as a node that is down, takes its turn too, so that its twin waits with it.
	obstacle := l.obstacle(home)
	waitForTwin := l.takeTurnWithTwin(home)
	home.Wait = cmp.Or(obstacle, waitForTwin)
	return home
}

// homeOnLastNode returns the node where a slot last ran as its home if all of its data is there, or else nil. This is
// the usual case, and reads only these rows.
func (l *Ledger) homeOnLastNode(t *task, node string) *Home {
	// If the service was replicated before it was global, the slot still names its old node. But the global tasks may
	// have written newer data on other nodes.
	if t.wasGlobal() {
		return nil
	}
	var rows []*api.Volume
	for _, d := range t.volumes {
		row := l.copyOn(l.idOn(t.svc.Stack, d, node), node)
		if !listsSlot(row, t.dataSlot) || isUntouched(row) {
			return nil // the slot has no data there, so the search decides
		}
		rows = append(rows, row)
	}
	return &Home{Node: node, Row: rows[0], Own: true, task: t, boundRows: rows}
}

// GlobalHome returns the home of a global service's task on a node, or nil if it has no data. There is no node to
// choose, but the task may have to wait. It also returns nil for a nil node, and until the cluster records volumes.
func (l *Ledger) GlobalHome(svc *api.Service, t *api.Task, node *api.Node) *Home {
	volumes := namedForSlot(l.view.DataOf(svc.Id, t.Version), node.GetName())
	if len(volumes) == 0 || node == nil || !l.storesRows {
		return nil
	}
	var wait *api.Phrase
	for _, d := range volumes {
		l.offerFormerVolumes(svc.Stack, d)
		wait = cmp.Or(wait, l.globalObstacle(l.idOn(svc.Stack, d, node.Id), node))
	}
	return &Home{
		Node: node.Id, Wait: wait, boundRows: make([]*api.Volume, len(volumes)),
		task: &task{svc: svc, version: t.Version, slot: t.SlotId, dataSlot: t.SlotId, key: node.Name, volumes: volumes},
	}
}

// namedForSlot returns a copy of some data with the key of a slot filled into the names.
func namedForSlot(data []spec.Data, key string) []spec.Data {
	named := slices.Clone(data)
	for i, d := range data {
		named[i].Name = d.NameInSlot(key)
	}
	return named
}
