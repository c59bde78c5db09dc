package store

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// joinKey is the name under which a log that began empty stores the index that the leader's log had reached by then.
var joinKey = []byte("orch-joined-at")

// joining is the catchUp of an engine that was added with an empty log. It waits until it has what the leader had at
// their first contact. Unlike a rejoining engine, it votes meanwhile, because the leader may already need that vote to
// be elected again.
type joining struct {
	target atomic.Uint64 // 0: no leader has named the end of its log yet
}

// unfinishedJoin returns the catchUp of a log that is empty or hasn't caught up since it was, and otherwise nil.
func (f *files) unfinishedJoin() (catchUp, error) {
	target, _ := f.stable.GetUint64(joinKey) // 0 if it is missing
	last, err := f.lastIndex()
	if err != nil {
		return nil, err
	}
	if hasCaughtUp := last > 0 && last >= target; hasCaughtUp {
		return nil, nil
	}
	j := &joining{}
	j.target.Store(target)
	return j, nil
}

// admit stores the target before raft gets a leader's first request, which refers to the end of that leader's log. The
// target is on the disk before any entry, so an engine that restarts halfway keeps waiting.
func (j *joining) admit(s *Store, request any) error {
	var index uint64
	switch req := request.(type) {
	case *raft.AppendEntriesRequest:
		if !isHeartbeat(req) {
			index = max(req.PrevLogEntry, req.LeaderCommitIndex, 1) // 0 would mean that there is no target
		}
	case *raft.InstallSnapshotRequest:
		index = req.LastLogIndex
	}
	if index == 0 {
		return nil // heartbeats and votes set no target
	}
	if j.target.Load() != 0 {
		return nil // only the first one counts
	}
	if err := s.disk.SetUint64(joinKey, index); err != nil {
		return err
	}
	j.target.Store(index)
	return nil
}

func (j *joining) isReached(last uint64) bool {
	target := j.target.Load()
	return target != 0 && last >= target
}

// Joining reports whether the log began empty, and View may still lack commands that the leader had at their first
// contact. Until then, View shows the cluster's past.
func (s *Store) Joining() bool {
	if s.join == nil {
		return false
	}
	return !s.join.isReached(s.raft.LastIndex()) || !s.hasAppliedUpTo(s.join.target.Load())
}
