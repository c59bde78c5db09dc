package dispatch

import (
	"maps"
	"slices"

	"orch/engine/api/packed"
	"orch/engine/control/loop"
)

// A round turns changes of the state into entries in the sessions' outboxes. It never writes to a stream: it wakes the
// sessions, and each one builds and sends its own messages (send.go). So a slow node holds up no other.

// A session that is further behind than this gets everything again instead of the changes.
const (
	maxQueuedUpdates = 1024    // of the endpoint table
	maxQueuedTasks   = 1 << 16 // changed ones
)

// round hands changes of the state to the sessions that they concern, and returns how many these are.
func (d *Dispatcher) round(f *feed, news loop.News) int {
	// Only this goroutine uses the feed, so the updates of the table are encoded without holding d.mu.
	v := d.Store.View()
	if news.Missed {
		f.rebuild(v)
	} else {
		f.advance(v, news.Changes)
	}
	resubscribed := d.syncSubscribers(f)
	updates := f.takeUpdates()
	changed := impactOf(v, news)

	d.mu.Lock()
	defer d.mu.Unlock()
	woken := sessionSet{}
	for _, s := range resubscribed { // their wait ends here, or queueTables would skip their full updates
		s.tables = nil                            // this round's full update replaces them
		s.awaitsFullTable = d.resubscribe[s.node] // it may have asked once more while the lock was released
		woken[s] = true
	}
	d.queueTables(updates, f.epoch, woken)
	d.queueTasks(changed, woken)
	for node := range changed.nodesWithNewOrders {
		if s := d.sessions[node]; s != nil {
			woken[s] = true // a session compares its orders with the state whenever it is woken
		}
	}
	if changed.mayStrandVolumes(v) {
		d.volumeReports.reevaluateAll()
	}
	d.applyNodeChanges(changed, woken)

	for s := range woken {
		s.news.Set()
	}
	d.wakeControlLoop.Set()
	return len(woken)
}

// sessionSet collects the sessions that a round has to wake.
type sessionSet map[*session]bool

// queueTables puts the updates of an epoch of the table into the outboxes of their nodes. d.mu is held.
func (d *Dispatcher) queueTables(updates map[string][]packed.Frame, epoch uint64, woken sessionSet) {
	for node, frames := range updates {
		s := d.sessions[node]
		if s == nil || !s.appliesTable || s.awaitsFullTable {
			continue // the session has ended or was replaced, or the next round sends it everything
		}
		woken[s] = true
		d.progress.expect(s, epoch)
		s.tables = append(s.tables, frames)
		if len(s.tables) > maxQueuedUpdates {
			d.requestFullTable(s)
		}
	}
	d.progress.epoch = epoch // nodes of which no update is expected now count as having applied it
}

// queueTasks puts the changed tasks into the outboxes of their nodes. d.mu is held.
func (d *Dispatcher) queueTasks(changed impact, woken sessionSet) {
	for node, ids := range changed.reassignedTasks {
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

// applyNodeChanges closes the sessions of removed nodes, and has the others check their membership and, if changes were
// missed, all of their tasks. d.mu is held.
func (d *Dispatcher) applyNodeChanges(changed impact, woken sessionSet) {
	nodes := maps.Clone(changed.changedNodes)
	// All sessions get the membership. After missed changes, this also finds the sessions of removed nodes.
	if changed.isIncomplete || changed.changesMembership {
		for node := range d.sessions {
			nodes[node] = true
		}
	}
	for node := range nodes {
		d.wakeSupervisor.Set()
		d.progress.nodesToCheck[node] = true          // it may be new or up again, so Followed has to look at it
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
		s.allTasks = s.allTasks || changed.isIncomplete
		woken[s] = true
	}
}

// syncSubscribers tells the feed what has happened outside the state since the last round: which nodes are suspect, and
// which sessions have ended or need a full table. It returns the latter.
func (d *Dispatcher) syncSubscribers(f *feed) (resubscribed []*session) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.newLiveness != nil {
		f.nodes.set(d.newLiveness)
		d.newLiveness = nil
	}
	for node := range d.resubscribe {
		s := d.sessions[node]
		if s == nil || !s.appliesTable {
			f.unsubscribe(node)
			continue
		}
		f.subscribe(&subscriber{
			node: node, readsPacked: s.readsPacked, probedStacks: slices.Clone(s.probedStacks),
			next: tableUpdate{kept: s.kept},
		})
		s.kept = resumption{} // its stamps are outdated after the first update
		resubscribed = append(resubscribed, s)
	}
	d.resubscribe = map[string]bool{}
	return resubscribed
}

// requestFullTable has the next round send a session all of the table that it needs: it is new, has fallen far behind,
// or needs another stack for a probe. d.mu is held.
func (d *Dispatcher) requestFullTable(s *session) {
	d.progress.expect(s, unknownEpoch)
	s.awaitsFullTable = s.appliesTable // any other session gets no table, and would wait forever
	d.scheduleResubscription(s.node)
}

// scheduleResubscription starts a round that renews a node's subscription, or ends it if the node has no session. d.mu
// is held.
func (d *Dispatcher) scheduleResubscription(node string) {
	d.resubscribe[node] = true
	d.wakeRound.Set()
}
