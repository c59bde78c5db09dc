package dispatch

import (
	"math"

	"orch/engine/api"
	"orch/engine/state"
)

// Before the control loop stops a task, it has to know that no node sends it traffic any more. So each update of the
// endpoint table has an epoch (the index of a log entry), and agents report the epoch that they have applied.
//
// A node only gets the updates that concern it, so its own report isn't enough. Say node a has got and reported epoch
// 10, and nothing up to epoch 20 has concerned it. Then it counts as being at 20. Once it is sent epoch 21, it
// stays at 20 until it reports 21.

// tableProgress is how far the agent of one session has applied the table.
type tableProgress struct {
	report       *api.Followed // the agent's newest one
	awaitedEpoch uint64        // of the newest update that was queued for it
	reachedEpoch uint64        // what it counted as having applied when that update was queued
}

func (t tableProgress) isUpToDate() bool { return t.report.GetEpoch() >= t.awaitedEpoch }

// progress is how far nodes have applied the table. A node that needs none of an epoch's changes gets no message, and
// counts as having applied it. Dispatcher.mu guards it.
type progress struct {
	epoch        uint64          // of the newest round
	nodesToCheck map[string]bool // they may lag, or have connections to draining tasks
}

// unknownEpoch is expected of a session whose next update a later round has yet to make. No agent can have applied it.
const unknownEpoch = math.MaxUint64

// expect records that a session's agent has to apply an update.
func (p *progress) expect(s *session, epoch uint64) {
	s.table = tableProgress{report: s.table.report, awaitedEpoch: epoch, reachedEpoch: p.epochOf(s)}
	p.nodesToCheck[s.node] = true
}

// hasCaughtUp reports whether nothing has to wait for a session's agent: it has applied its newest update, and has no
// connections to draining tasks.
func (s *session) hasCaughtUp() bool {
	if !s.appliesTable {
		return true
	}
	return s.table.isUpToDate() && len(s.table.report.GetInFlight()) == 0
}

// epochOf returns the newest epoch of which a session's agent has applied all that it needs.
func (p *progress) epochOf(s *session) uint64 {
	if s.table.isUpToDate() {
		return p.epoch
	}
	return max(s.table.reachedEpoch, s.table.report.GetEpoch())
}

// Followed returns which epoch of the table is in effect on all nodes that are up, and what is in
// flight to draining tasks. A node that is up but not connected counts as epoch 0.
// It drops the nodes that have caught up from progress.nodesToCheck, so that the next call reads fewer.
func (d *Dispatcher) Followed() state.NodeProgress {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.leading {
		return state.NodeProgress{}
	}
	v, p := d.Store.View(), &d.progress
	f := state.NodeProgress{Applied: p.epoch, InFlight: map[string]uint32{}, Requests: map[string]uint32{}}
	f.Unreported, f.Reports = d.unreported.get() // Reports is a counter that changes with Unreported
	for node := range p.nodesToCheck {
		s := d.sessions[node]
		if s != nil && s.hasCaughtUp() {
			delete(p.nodesToCheck, node)
			continue
		}
		n := v.Node(node)
		switch {
		case n == nil: // it was removed
			delete(p.nodesToCheck, node)
		case n.Status != api.NodeUp:
			continue // it isn't waited for while it is down, but counts again when it returns
		case s == nil: // it may still be routing by a table of any age
			f.Applied = 0
		default:
			f.Applied = min(f.Applied, p.epochOf(s))
			for task, connections := range s.table.report.GetInFlight() {
				f.InFlight[task] += connections
				f.Requests[task] += s.table.report.Requests[task]
			}
		}
	}
	return f
}

// News returns a channel that has a value when the result of Followed may have changed.
func (d *Dispatcher) News() <-chan struct{} { return d.wakeControlLoop.C() }

// takeTableReport stores a node's report on its data plane.
func (d *Dispatcher) takeTableReport(s *session, f *api.Followed) {
	d.mu.Lock()
	s.table.report = f
	d.progress.nodesToCheck[s.node] = true // Followed has to look at it again, as it may have connections in flight
	d.mu.Unlock()
	d.wakeControlLoop.Set()
}
