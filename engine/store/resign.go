package store

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// resignAfter is how long a leader's disk may take no writes.
const resignAfter = time.Second

// resignation ends the leadership of an engine whose disk takes no writes. Raft itself blocks on the
// disk: it can neither transfer leadership nor step down, while its heartbeats keep the others from
// electing a new leader. So this engine stops sending to them and counts as a follower of the leader
// that they elect.
type resignation struct {
	silent atomic.Bool // this engine has resigned, and sends no entries or heartbeats

	mu       sync.Mutex
	followed Member    // the other engine that last sent entries or heartbeats; a resignation clears it
	heard    time.Time // when that has last sent anything; it means nothing while followed is empty
}

// Trouble returns why the disk takes no writes or won't keep them, or nil. It won't keep them if the log's file was
// deleted or replaced. Raft still works then, so that is no reason to resign.
func (s *Store) Trouble() error {
	_, err := s.disk.state()
	if err == nil && s.files.guard != nil {
		return s.files.guard.unlinked()
	}
	return err
}

// recheckDiskEvery is the interval for checking a disk that takes no writes.
const recheckDiskEvery = 50 * time.Millisecond

// watchLeadership resigns while this engine's disk takes no writes, and sends each change of its leadership to the
// channel of Leading. It runs until the store is closed.
func (s *Store) watchLeadership() {
	var (
		raftLeads    bool      // what raft believes, which doesn't know of a resignation
		announced    bool      // the last value that was sent to Leading
		failingSince time.Time // zero while the disk takes writes
	)
	for {
		writesFail, err := s.disk.state()
		var recheck <-chan time.Time
		if err == nil {
			failingSince = time.Time{}
		} else {
			if failingSince.IsZero() {
				failingSince = time.Now()
			}
			// The channel stays closed while writes fail, and nothing signals their recovery, so poll instead.
			writesFail = nil
			recheck = time.After(recheckDiskEvery)
		}

		if raftLeads && s.hasFailedTooLong(failingSince) {
			s.resignIfReplaceable()
		} else {
			s.resign.silent.Store(false) // a resignation ends when the disk recovers, or raft has stepped down
		}
		if leads := raftLeads && !s.resign.silent.Load(); leads != announced {
			select {
			case s.leading <- leads: // this channel and raftLeads are buffered, and the receiver must keep up
				announced = leads
			case <-s.stopped:
				return
			}
		}

		select {
		case raftLeads = <-s.raftLeads:
		case <-writesFail:
		case <-recheck:
		case <-s.stopped:
			return
		}
	}
}

// hasFailedTooLong reports whether a leader should resign whose writes have failed since a time, which is zero if they
// work. A write that hangs has already waited longer than resignAfter.
func (s *Store) hasFailedTooLong(since time.Time) bool {
	if since.IsZero() {
		return false
	}
	return time.Since(since) > resignAfter || s.Hang() != nil
}

// resignIfReplaceable makes this engine stop sending, if the others can elect a new leader. Otherwise it keeps leading,
// as a resignation would leave the cluster without any leader.
func (s *Store) resignIfReplaceable() {
	if s.resign.silent.Load() {
		return
	}
	anyEngine := func(Member) bool { return true }
	if !s.replaceable(anyEngine) {
		return
	}
	s.resign.mu.Lock()
	s.resign.followed = Member{} // naming the previous leader would send agents in circles
	s.resign.mu.Unlock()
	s.log.Error("this engine no longer leads: its disk takes no writes")
	s.resign.silent.Store(true)
}

// replaceable reports whether the other voters that answer and are fit can elect a leader without this engine.
func (s *Store) replaceable(isFit func(Member) bool) bool {
	voters := s.voters()
	available := 0
	for _, m := range voters {
		id := raft.ServerID(m.ID)
		if id != s.id && s.trans.answered(id, 2*s.timing.Heartbeat) && isFit(m) {
			available++
		}
	}
	return available > len(voters)/2
}

// noteLeader remembers the sender of entries and heartbeats. Raft doesn't learn it while it blocks
// on the disk.
func (r *resignation) noteLeader(rpc raft.RPC) {
	if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.followed, r.heard = Member{ID: string(req.ID), Address: string(req.Addr)}, time.Now()
	}
}

// leader returns the leader after this engine's resignation, as far as it knows.
func (r *resignation) leader() (id, address string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.followed.ID, r.followed.Address
}

// Predecessor returns the id of the last other engine that this one has followed, or "", and when it was last heard.
func (s *Store) Predecessor() (id string, heard time.Time) {
	s.resign.mu.Lock()
	defer s.resign.mu.Unlock()
	return s.resign.followed.ID, s.resign.heard
}
