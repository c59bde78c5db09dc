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
	raftLeads chan bool   // from raft
	silent    atomic.Bool // this engine resigned
	end       chan struct{}
	work      sync.WaitGroup

	mu        sync.Mutex
	successor Member    // the leader since then
	heard     time.Time // when that has last sent anything
}

// Trouble returns why the disk takes no writes or won't keep them, or nil.
func (s *Store) Trouble() error {
	_, err := s.disk.state()
	if err == nil && s.files.guard != nil {
		return s.files.guard.unlinked()
	}
	return err
}

// lookAgain is the interval for checking a disk that takes no writes.
const lookAgain = 50 * time.Millisecond

// lead sends changes of this engine's leadership to the channel of Leading.
func (s *Store) lead() {
	leads, told := false, false
	var since time.Time // when the disk stopped taking writes; zero: it takes them
	for {
		trouble, err := s.disk.state()
		var again <-chan time.Time
		if err == nil {
			since = time.Time{}
		} else {
			trouble, again = nil, time.After(lookAgain)
			if since.IsZero() {
				since = time.Now()
			}
		}
		s.fallSilent(leads && err != nil && (time.Since(since) > resignAfter || s.Hang() != nil))
		if now := leads && !s.resign.silent.Load(); now != told {
			told = now
			select {
			case s.leading <- now:
			case <-s.resign.end:
				return
			}
		}
		select {
		case leads = <-s.resign.raftLeads:
		case <-trouble:
		case <-again:
		case <-s.resign.end:
			return
		}
	}
}

// fallSilent resigns this engine's leadership, if the others can elect a new leader, or lets raft
// send again.
func (s *Store) fallSilent(silent bool) {
	was := s.resign.silent.Load()
	silent = silent && (was || s.replaceable(func(Member) bool { return true }))
	if silent && !was {
		s.resign.mu.Lock()
		s.resign.successor = Member{} // naming the previous leader would send agents in circles
		s.resign.mu.Unlock()
		s.log.Error("this engine no longer leads: its disk takes no writes")
	}
	s.resign.silent.Store(silent)
}

// replaceable reports whether the other voters that are fit can elect a leader without this engine.
func (s *Store) replaceable(isFit func(Member) bool) bool {
	voters, there := 0, 0
	for _, m := range s.Members() {
		if !m.Voter {
			continue
		}
		voters++
		if m.ID != string(s.id) && s.trans.answered(raft.ServerID(m.ID), 2*s.timing.Heartbeat) && isFit(m) {
			there++
		}
	}
	return there > voters/2
}

// noteLeader remembers the sender of entries and heartbeats. Raft doesn't learn it while it blocks
// on the disk.
func (r *resignation) noteLeader(rpc raft.RPC) {
	if q, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.successor, r.heard = Member{ID: string(q.ID), Address: string(q.Addr)}, time.Now()
	}
}

// leader returns the leader after this engine's resignation, as far as it knows.
func (r *resignation) leader() (id, address string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.successor.ID, r.successor.Address
}

// Predecessor returns the id of the last other engine that this one has followed, or "", and when it was last heard.
func (s *Store) Predecessor() (id string, heard time.Time) {
	s.resign.mu.Lock()
	defer s.resign.mu.Unlock()
	return s.resign.successor.ID, s.resign.heard
}
