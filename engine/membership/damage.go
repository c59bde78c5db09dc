package membership

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/membership/enroll"
	"orch/engine/security/ca"
)

// This file is the healthy engines' side of replacing a damaged log; rejoin.go is the other side. An engine that has
// lost its log has also lost its votes and entries, so it must not come back as the same voter. If that is engine b:
//  1. b stops, and keeps calling Rejoin on all other engines, which record the damage.
//  2. The leader removes b from the voters.
//  3. b starts with an empty log, and announces itself.
//  4. b catches up and gets its vote like a new engine, and noteRejoined adds an event.

// damages holds what other engines have reported about their damaged logs, in this engine's memory.
type damages struct {
	mu  sync.Mutex
	all map[string]*damage
}

// damage is the last report of one engine, and how far its repair has come.
type damage struct {
	what         string
	at           time.Time // of the last report
	hasRestarted bool      // the engine has announced itself since
	isExpelled   bool      // this engine has removed it from the voters
}

// damageFresh is how long a report counts while its engine is still a voter. The engine repeats it far more often.
const damageFresh = 15 * time.Second

// isCurrent reports whether the engine is still stopped and keeps reporting its damage.
func (r *damage) isCurrent(now time.Time) bool {
	return !r.hasRestarted && now.Sub(r.at) <= damageFresh
}

// report records the damage of an engine. It returns false if that only repeats the current report.
func (d *damages) report(id, what string, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.all == nil {
		d.all = map[string]*damage{}
	}
	old := d.all[id]
	d.all[id] = &damage{what: what, at: now} // it still has the damaged log, so all steps start over
	isRepeated := old != nil && old.isCurrent(now) && old.what == what
	return !isRepeated
}

// update calls change with the record of an engine under the lock, if there is one.
func (d *damages) update(id string, change func(*damage)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if record := d.all[id]; record != nil {
		change(record)
	}
}

func (d *damages) noteExpelled(id string) { d.update(id, func(r *damage) { r.isExpelled = true }) }
func (d *damages) noteRunning(id string)  { d.update(id, func(r *damage) { r.hasRestarted = true }) }

// ofVoter returns the damage that a voter keeps reporting, or "".
func (d *damages) ofVoter(id string, now time.Time) string {
	if r := d.get(id); r.isCurrent(now) {
		return r.what
	}
	return ""
}

// ofNonvoter returns the damage that has cost an engine its vote, or "". It stops reporting once it is expelled, but
// has yet to copy the log.
func (d *damages) ofNonvoter(id string, now time.Time) string {
	if r := d.get(id); r.isCurrent(now) || r.isExpelled {
		return r.what
	}
	return ""
}

func (d *damages) get(id string) (record damage) {
	d.update(id, func(r *damage) { record = *r })
	return record
}

// completeRejoin is called for a voter. If this engine had removed it and it has come back, completeRejoin forgets the
// removal and returns true.
func (d *damages) completeRejoin(voter string) (completed bool) {
	d.update(voter, func(r *damage) {
		if r.isExpelled && r.hasRestarted {
			r.isExpelled = false
			completed = true
		}
	})
	return completed
}

// NodeService implements api.NodeService.
type NodeService struct {
	*enroll.Server
	Member *Member
}

// Rejoin implements api.NodeService. Any engine records the caller's damage, and the leader also removes the caller
// from the voters.
func (s NodeService) Rejoin(
	ctx context.Context, r *connect.Request[api.RejoinRequest],
) (*connect.Response[api.RejoinResponse], error) {
	m, id := s.Member, ca.From(ctx).ID
	if m.damages.report(id, r.Msg.Damage, time.Now()) {
		m.noteEngine("engine.damaged", id, keepRepeats, r.Msg.Damage)
	}
	if !m.Serving() {
		return nil, connect.NewError(connect.CodeUnavailable, errors.New("it does not lead"))
	}
	if err := m.PrepareToLeave(id); err != nil { // the others must have a quorum without it
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	m.changing.Lock()
	defer m.changing.Unlock()
	m.announcements.forget(id) // or the engine would get its vote back for the log that it has lost
	at, err := m.Store.Expel(ctx, id)
	if err != nil {
		return nil, enroll.Unavailable(err)
	}
	m.damages.noteExpelled(id)
	return connect.NewResponse(&api.RejoinResponse{Index: at.Index, Term: at.Term, StateIndex: at.StateIndex}), nil
}

// noteRejoined adds an event for each engine that votes again after damage.
func (m *Member) noteRejoined() {
	for _, s := range m.servers() {
		if s.Voter && m.damages.completeRejoin(s.ID) {
			m.noteEngine("engine.rejoined", s.ID, keepRepeats, "it has copied the log from the leader and votes again")
		}
	}
}

// describeDamage adds to an engine's status that its log is damaged, if it is.
func (m *Member) describeDamage(s *api.EngineStatus) {
	if s.State == api.EngineJoining {
		s.Damage = m.damages.ofNonvoter(s.NodeId, time.Now())
		if a := m.announcements.get(s.NodeId); a != nil && a.Rejoining {
			s.Damage = cmp.Or(s.Damage, "its raft log was damaged") // an earlier leader may have got the details
		}
	} else {
		s.Damage = m.damages.ofVoter(s.NodeId, time.Now())
		if s.Damage != "" {
			s.State = api.EngineUnreachable // it still counts toward the quorum, but it is stopped
		}
	}
	s.Reason = cmp.Or(s.Damage, s.Reason)
}
