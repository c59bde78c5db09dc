package store

import (
	"cmp"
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
	isActive atomic.Bool // this engine has resigned, and sends no entries or heartbeats

	mu         sync.Mutex
	lastLeader Member    // the other engine that last sent entries or heartbeats; a resignation clears it
	heardAt    time.Time // when that has last sent anything; it means nothing while lastLeader is empty
}

// Trouble returns why the disk takes no writes or won't keep them, or nil. It won't keep them if the log's file was
// deleted or replaced. Raft still works then, so that is no reason to resign.
func (s *Store) Trouble() error {
	_, err := s.disk.writeFailure()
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
		writesFail, err := s.disk.writeFailure()
		var recheck <-chan time.Time
		if err == nil {
			failingSince = time.Time{}
		} else {
			failingSince = cmp.Or(failingSince, time.Now())
			// The channel stays closed while writes fail, and nothing signals their recovery, so poll instead.
			writesFail = nil
			recheck = time.After(recheckDiskEvery)
		}

		if raftLeads && err != nil && s.hasFailedTooLong(failingSince) {
			s.resignIfReplaceable()
		} else {
			s.resignation.isActive.Store(false) // a resignation ends when the disk recovers, or raft has stepped down
		}
		if leads := raftLeads && !s.resignation.isActive.Load(); leads != announced {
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

// hasFailedTooLong reports whether a leader should resign whose writes have failed since a time.
// A write that hangs has already waited longer than resignAfter.
func (s *Store) hasFailedTooLong(since time.Time) bool {
	return time.Since(since) > resignAfter || s.Hang() != nil
}

// resignIfReplaceable makes this engine stop sending, if the others can elect a new leader. Otherwise it keeps leading,
// as a resignation would leave the cluster without any leader.
func (s *Store) resignIfReplaceable() {
	if s.resignation.isActive.Load() {
		return
	}
	anyEngine := func(Member) bool { return true }
	if !s.canOthersElect(anyEngine) {
		return
	}
	s.resignation.mu.Lock()
	s.resignation.lastLeader = Member{} // naming the previous leader would send agents in circles
	s.resignation.mu.Unlock()
	s.log.Error("this engine no longer leads: its disk takes no writes")
	s.resignation.isActive.Store(true)
}

// canOthersElect reports whether the other voters that answer and are fit can elect a leader without this engine.
func (s *Store) canOthersElect(isFit func(Member) bool) bool {
	voters := s.voters()
	available := 0
	for _, m := range voters {
		id := raft.ServerID(m.ID)
		if id != s.id && s.trans.hasAnsweredWithin(id, 2*s.timing.Heartbeat) && isFit(m) {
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
		r.lastLeader, r.heardAt = Member{ID: string(req.ID), Address: string(req.Addr)}, time.Now()
	}
}

// leader returns the leader after this engine's resignation, as far as it knows.
func (r *resignation) leader() (id, address string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastLeader.ID, r.lastLeader.Address
}

// Predecessor returns the id of the last other engine that this one has followed, or "", and when it was last heard.
func (s *Store) Predecessor() (id string, heard time.Time) {
	s.resignation.mu.Lock()
	defer s.resignation.mu.Unlock()
	return s.resignation.lastLeader.ID, s.resignation.heardAt
}
