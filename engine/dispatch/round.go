package dispatch

import (
	"slices"

	"orch/engine/api"
	"orch/engine/api/packed"
	"orch/engine/state"
)

// A round turns changes of the state into entries in the sessions' outboxes. It never writes to a stream: it wakes the
// sessions, and each one builds and sends its own messages (send.go). So a slow node holds up no other.
//
// A session starts over when it needs the whole endpoint table: it is new, has fallen far behind, or needs another
// stack for a probe. It is paused from then until a round has queued that table. An agent that runs without a network
// gets no table (appliesTable is false), so its session isn't paused.

// A session that is further behind than this gets everything again instead of the changes.
const (
	maxQueuedUpdates = 1024    // of the endpoint table
	maxQueuedTasks   = 1 << 16 // changed ones
)

// round hands changes of the state to the sessions that they concern, and returns how many these are. missed reports
// that changes are missing.
func (d *Dispatcher) round(f *feed, changes []state.Change, missed bool) int {
	// Only this goroutine uses the feed, so the updates of the table are encoded without holding d.mu.
	f.advance(d.Store.View(), changes, missed)
	started := d.subscribe(f)
	updates := f.updates()
	changed := impactOf(changes)

	d.mu.Lock()
	defer d.mu.Unlock()
	woken := sessionSet{}
	for _, s := range started { // first, because the next loop skips paused sessions
		s.tables = nil                   // this round's full update replaces them
		s.paused = d.resubscribe[s.node] // it may have started over once more while the lock was released
		woken[s] = true
	}
	for node, frames := range updates {
		if s := d.sessions[node]; s != nil && s.appliesTable && !s.paused {
			d.queueTable(s, frames, f.epoch)
			woken[s] = true
		}
	}
	// The order of the remaining steps doesn't matter to sessions, which can't take their outboxes while d.mu is held.
	d.queueTasks(changed, woken)
	d.queueOrders(f.view, changed, woken)
	// If a node with volumes is down or removed, its host may have joined again under a new id, and have reported the
	// same volumes. They can only be recognized now, so the stored reports are evaluated again.
	if missed || slices.ContainsFunc(changed.left, func(node string) bool { return leavesData(f.view, node) }) {
		d.volumeReports.review()
	}
	d.applyNodeChanges(d.nodesToCheck(f.view, changed, missed), missed, woken)

	for s := range woken {
		s.news.Set()
	}
	// A node without an outstanding update counts as having applied this epoch (endpoints_applied.go). So it only
	// advances after queueTable has recorded who has one.
	d.progress.epoch = f.epoch
	d.followedChanged.Set() // wakes the control loop
	return len(woken)
}

// sessionSet collects the sessions that a round has to wake.
type sessionSet map[*session]bool

// queueTasks puts the changed tasks into the outboxes of their nodes. d.mu is held.
func (d *Dispatcher) queueTasks(changed impact, woken sessionSet) {
	for node, ids := range changed.tasks {
		s := d.sessions[node]
		if s == nil {
			continue // its next session starts by comparing all of its tasks
		}
		woken[s] = true
		s.tasks = append(s.tasks, ids...)
		if len(s.tasks) > maxQueuedTasks {
			s.tasks = nil
			s.allTasks = true
		}
	}
}

// queueOrders wakes the sessions whose orders may have changed. That is enough, because a session compares its orders
// with the state whenever it is woken. d.mu is held.
func (d *Dispatcher) queueOrders(v state.View, changed impact, woken sessionSet) {
	if changed.targets { // the order for a run includes its target's address and credentials
		for _, run := range v.OpenBackupRuns() {
			changed.orders[run.NodeId] = true
		}
	}
	for node := range changed.orders {
		if s := d.sessions[node]; s != nil {
			woken[s] = true
		}
	}
}

// nodesToCheck extends changed.nodes to all nodes that a round concerns, and returns it. d.mu is held.
func (d *Dispatcher) nodesToCheck(v state.View, changed impact, missed bool) map[string]bool {
	nodes := changed.nodes
	if missed {
		for _, n := range v.Nodes() {
			nodes[n.Id] = true
		}
	}
	// All sessions get the membership. After missed changes, this also finds the sessions of removed nodes.
	if missed || changed.membership {
		for node := range d.sessions {
			nodes[node] = true
		}
	}
	return nodes
}

// applyNodeChanges closes the sessions of removed nodes, and has the others check their membership and, if changes were
// missed, all of their tasks. d.mu is held.
func (d *Dispatcher) applyNodeChanges(nodes map[string]bool, missed bool, woken sessionSet) {
	for node := range nodes {
		d.nodesChanged.Set()                          // wakes supervise
		d.progress.behind[node] = true                // it may be new or up again, so Followed has to look at it
		isRemoved := d.Store.View().Node(node) == nil // the round's view lacks a node that has just joined
		if isRemoved {
			delete(d.lastSeen, node)
		}
		s := d.sessions[node]
		if s == nil {
			continue
		}
		if isRemoved {
			s.close()
			continue
		}
		s.checkMembership = true
		s.allTasks = s.allTasks || missed
		woken[s] = true
	}
}

// subscribe tells the feed what has happened outside the state since the last round: which nodes are down or late with
// a heartbeat, and which sessions have ended or start over. It returns those that start over.
func (d *Dispatcher) subscribe(f *feed) (started []*session) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.liveness != nil { // nil means unchanged
		f.nodes.set(d.liveness)
	}
	for node := range d.resubscribe {
		if s := d.sessions[node]; s != nil && s.appliesTable {
			f.subscribe(&subscriber{node: node, unpacks: s.unpacks, probed: slices.Clone(s.probed), agreed: s.agreed})
			// agreed is what the agent has kept from its previous session, and needn't get again (resume.go). It is
			// outdated after the first update.
			s.agreed = agreement{}
			started = append(started, s)
		} else {
			f.unsubscribe(node)
		}
	}
	d.liveness = nil
	d.resubscribe = map[string]bool{}
	return started
}

// startOver has the next round send a session all of the table that it needs, or forget one that has ended. d.mu is
// held.
func (d *Dispatcher) startOver(s *session) {
	// No agent can have applied this epoch, so the node counts as behind. queueTable sets the real one.
	d.progress.expect(s, unknownEpoch)
	s.paused = s.appliesTable // its tasks and queries must not overtake the rows that they need
	d.resubscribe[s.node] = true
	d.due.Set()
}

// queueTable queues an update of the table; d.mu is held.
func (d *Dispatcher) queueTable(s *session, frames []packed.Frame, epoch uint64) {
	d.progress.expect(s, epoch)
	s.tables = append(s.tables, frames)
	if len(s.tables) > maxQueuedUpdates {
		d.startOver(s)
	}
}

// impact is what changes mean to sessions, besides the endpoint table.
type impact struct {
	tasks      map[string][]string // whose assignments have changed, by node
	nodes      map[string]bool     // whose rows have changed
	orders     map[string]bool     // nodes whose orders for volumes or backups have changed
	targets    bool                // a backup target has changed
	left       []string            // nodes that were removed or went down
	membership bool                // the engines or the CA have changed
}

func impactOf(changes []state.Change) impact {
	all := impact{tasks: map[string][]string{}, nodes: map[string]bool{}, orders: map[string]bool{}}
	for _, change := range changes {
		for _, d := range change.Deltas {
			all.add(d)
		}
	}
	return all
}

func (im *impact) add(d state.Delta) {
	switch row := rowOf(d).(type) {
	case *api.Task:
		if isReassigned(sides[*api.Task](d)) { // a task never moves, so only one node is concerned
			im.tasks[row.NodeId] = append(im.tasks[row.NodeId], row.Id)
		}
	case *api.Node:
		before, after := sides[*api.Node](d)
		im.nodes[row.Id] = true
		if engineAt(before) != engineAt(after) {
			im.membership = true
		}
		wentDown := before.GetStatus() == api.NodeUp && after.GetStatus() != api.NodeUp
		if after == nil || wentDown {
			im.left = append(im.left, row.Id)
		}
	case *api.Volume:
		before, after := sides[*api.Volume](d)
		// A row concerns its node and, during a move, the target. The id "" for neither matches no session.
		for _, v := range []*api.Volume{before, after} {
			im.orders[v.GetNodeId()] = true
			im.orders[v.GetOperation().GetTarget()] = true
		}
	case *api.BackupRun:
		im.orders[row.NodeId] = true
	case *api.BackupTarget:
		im.targets = true
	case *api.Cluster:
		// This wakes all sessions, so they also send their first orders when the cluster starts to record volumes.
		im.membership = true
	}
}

// engineAt returns the address of a node's engine, or "" if the node isn't an engine.
func engineAt(n *api.Node) string {
	if n.GetRole() != api.RoleEngine {
		return ""
	}
	return n.GetEngineAddress()
}
