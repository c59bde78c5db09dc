package store

import (
	"time"

	"github.com/hashicorp/raft"
)

// peer is what the transport knows about another engine.
type peer struct {
	answeredAt time.Time // its last response to a heartbeat or an entry
	awayInTerm uint64    // the term of the last request if that got no response, or else 0
	stored     position  // up to which it has confirmed this leader's log
	moved      *move     // nil: raft has its address
}

// peer returns the record of an engine. t.mu must be held.
func (t *transport) peer(id raft.ServerID) *peer {
	if t.peers[id] == nil {
		t.peers[id] = &peer{}
	}
	return t.peers[id]
}

// position is an index in the log of a term's leader.
type position struct{ term, index uint64 }

// move is an engine's new address that isn't in raft's configuration yet. Only a leader can change the configuration,
// and electing one may need the vote of the engine that has moved. So the transport uses the new address meanwhile.
type move struct{ from, to raft.ServerAddress }

// noteAddress remembers the address that a request names as its sender's, if raft has another one.
func (t *transport) noteAddress(rpc raft.RPC) {
	req, ok := rpc.Command.(raft.WithRPCHeader)
	r := t.raft.Load()
	if !ok || r == nil {
		return
	}
	header := req.GetRPCHeader()
	id, actual := raft.ServerID(header.ID), raft.ServerAddress(header.Addr)
	known, ok := addressOf(r, id)
	if !ok || actual == "" {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if known == actual {
		t.peer(id).moved = nil
	} else {
		t.peer(id).moved = &move{from: known, to: actual}
	}
}

// currentAddress returns where to reach an engine that raft knows at address known.
func (t *transport) currentAddress(id raft.ServerID, known raft.ServerAddress) raft.ServerAddress {
	t.mu.Lock()
	defer t.mu.Unlock()
	// The move is obsolete once raft's configuration has another address.
	if m := t.peer(id).moved; m != nil && m.from == known {
		return m.to
	}
	return known
}

// addressOf returns an engine's address in raft's newest configuration.
func addressOf(r *raft.Raft, id raft.ServerID) (address raft.ServerAddress, ok bool) {
	f := r.GetConfiguration()
	if f.Error() != nil {
		return "", false
	}
	for _, s := range f.Configuration().Servers {
		if s.ID == id {
			return s.Address, true
		}
	}
	return "", false
}

// noteAway records that an engine hasn't answered the leader of a term.
func (t *transport) noteAway(id raft.ServerID, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.peer(id).awayInTerm = term
	t.pace.hurry() // an engine that restarts needs the commit index
}

// noteResponse records that an engine has answered, and up to where it has the log.
func (t *transport) noteResponse(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peer(id)
	p.answeredAt = time.Now()
	p.awayInTerm = 0
	if resp.Success && !isHeartbeat(req) {
		p.stored = position{req.Term, req.PrevLogEntry + uint64(len(req.Entries))}
	}
}

// hasStored reports whether the last entry that an engine has confirmed is at p.
func (t *transport) hasStored(id raft.ServerID, p position) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.peer(id).stored == p
}

// hasAnsweredWithin reports whether an engine has answered within the last d.
func (t *transport) hasAnsweredWithin(id raft.ServerID, d time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.peer(id).answeredAt) <= d
}

// awaitPeer returns nil once an engine answers, or an error if raft no longer leads in that term or the engine is no
// longer a member. Raft keeps sending heartbeats on another goroutine, and the first response to one ends the wait
// (noteResponse). AppendEntries waits here instead of failing, which would make raft back off for up to 10 s.
func (t *transport) awaitPeer(id raft.ServerID, term uint64) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		t.mu.Lock()
		away := t.peer(id).awayInTerm == term // a failure in an earlier term says nothing about this one
		t.mu.Unlock()
		if !away {
			return nil
		}
		if r := t.raft.Load(); r != nil && !isReplicatingTo(r, id, term) {
			return errAway
		}
		select {
		case <-tick.C:
		case <-t.end:
			return errAway
		}
	}
}

// isReplicatingTo reports whether raft still leads in a term, and still has an engine as a member.
func isReplicatingTo(r *raft.Raft, id raft.ServerID, term uint64) bool {
	if r.State() != raft.Leader || r.CurrentTerm() != term {
		return false
	}
	_, isMember := addressOf(r, id)
	return isMember
}
