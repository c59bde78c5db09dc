package dispatch

import (
	"math"

	"orch/engine/api"
	"orch/engine/state"
)

// progress is how far nodes have applied the table. A node that needs none of an epoch's changes gets no message, and
// counts as having applied it. Dispatcher.mu guards it.
type progress struct {
	epoch  uint64          // of the newest round
	behind map[string]bool // nodes that may lag or have connections to draining tasks; Followed drops the others
}

// unknownEpoch stands for that of an update which a later round makes.
const unknownEpoch = math.MaxUint64

// expect records that a session's agent has to apply an update.
func (p *progress) expect(s *session, epoch uint64) {
	s.applied, s.expected, p.behind[s.node] = p.of(s), epoch, true
}

// of returns the newest epoch of which a session's agent has applied all that it needs.
func (p *progress) of(s *session) uint64 {
	if s.followed.GetEpoch() >= s.expected {
		return p.epoch
	}
	return max(s.applied, s.followed.GetEpoch())
}

// Followed returns which epoch of the table is in effect on all nodes that are up, and what is in
// flight to draining tasks. A node that is up but not connected counts as epoch 0.
func (d *Dispatcher) Followed() state.Followed {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.leading {
		return state.Followed{}
	}
	v, p := d.Store.View(), &d.progress
	f := state.Followed{Applied: p.epoch, InFlight: map[string]uint32{}}
	f.Unreported, f.Reports = d.unreported.get()
	for node := range p.behind {
		switch s := d.sessions[node]; {
		case s != nil && (!s.follows || s.followed.GetEpoch() >= s.expected && len(s.followed.GetInFlight()) == 0),
			v.Node(node) == nil:
			delete(p.behind, node)
		case v.Node(node).Status != api.NodeUp:
		case s == nil:
			f.Applied = 0
		default:
			f.Applied = min(f.Applied, p.of(s))
			for task, n := range s.followed.GetInFlight() {
				f.InFlight[task] += n
			}
		}
	}
	return f
}

// News returns a channel that has a value when the result of Followed may have changed.
func (d *Dispatcher) News() <-chan struct{} { return d.news.C() }

// follow stores a node's report on its data plane.
func (d *Dispatcher) follow(s *session, f *api.Followed) {
	d.mu.Lock()
	s.followed, d.progress.behind[s.node] = f, true
	d.mu.Unlock()
	d.news.Set()
}
