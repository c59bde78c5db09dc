package store

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// lastLeader is the other engine that last sent entries or heartbeats. The transport records it, because raft doesn't
// learn it while it blocks on the disk.
type lastLeader struct {
	mu      sync.Mutex
	member  Member
	heardAt time.Time
}

func (l *lastLeader) note(rpc raft.RPC) {
	if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.member, l.heardAt = Member{ID: string(req.ID), Address: string(req.Addr)}, time.Now()
	}
}

// forget forgets who the leader was. The time stays, for LeaderContact.
func (l *lastLeader) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.member = Member{}
}

func (l *lastLeader) get() (member Member, heardAt time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.member, l.heardAt
}

// Predecessor returns the id of the last other engine that this one has followed, or "", and when it was last heard.
func (s *Store) Predecessor() (id string, heard time.Time) {
	member, heard := s.trans.lastLeader.get()
	return member.ID, heard
}
