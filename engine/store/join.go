package store

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// An engine with an empty log receives the cluster's history, including old lists of voters, and raft acts on each list
// as it arrives. If engine a once was the only voter, it could elect itself halfway through. Two cases are kept from
// that:
//   - A joining engine was added with an empty log. It waits until it has what the leader had at their first contact.
//   - A rejoining engine has replaced a damaged log (rejoin.go). It waits until it has its own removal.
//
// Both start with election timeouts that never pass, and awaitLog sets the real ones.

// joinKey is the name under which a log that began empty stores the index that the leader's log had reached by then.
var joinKey = []byte("orch-joined-at")

// joining is the progress of a joining engine. Unlike a rejoining engine, it votes meanwhile, because the leader may
// already need that vote to be elected again.
type joining struct {
	target atomic.Uint64 // 0: no leader has named the end of its log yet
}

// joining returns the state of a log that is empty or hasn't caught up since it was, and otherwise nil.
func (f *files) joining() (*joining, error) {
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

// lastIndex returns the index of the last entry in the log or in a snapshot.
func (f *files) lastIndex() (uint64, error) {
	last, err := f.logs.LastIndex()
	if err != nil {
		return 0, err
	}
	all, err := f.snaps.List() // newest first
	if len(all) > 0 {
		last = max(last, all[0].Index)
	}
	return last, err
}

// note stores the target before raft gets a leader's first request, which refers to the end of that leader's log. The
// target is on the disk before any entry, so an engine that restarts halfway keeps waiting.
func (j *joining) note(request any, stable raft.StableStore) error {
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
	if err := stable.SetUint64(joinKey, index); err != nil {
		return err
	}
	j.target.Store(index)
	return nil
}

func (j *joining) isReached(last uint64) bool {
	target := j.target.Load()
	return target != 0 && last >= target
}

// never is the election timeout of an engine that is joining or rejoining.
const never = 100_000 * time.Hour

// awaitLog lets the engine take part in elections once isReached accepts the last index of its log.
func (s *Store) awaitLog(isReached func(last uint64) bool) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !isReached(s.raft.LastIndex()) {
		select {
		case <-s.stopped:
			return
		case <-tick.C:
		}
	}
	c := s.raft.ReloadableConfig()
	c.HeartbeatTimeout, c.ElectionTimeout = s.timing.Heartbeat, s.timing.Election
	if err := s.raft.ReloadConfig(c); err != nil {
		s.log.Error("cannot take part in elections again", "error", err)
		return
	}
	s.rejoining.Store(false)
}

// filtered is the transport of an engine that was joining or rejoining when it started.
type filtered struct {
	*transport
	rpcs chan raft.RPC
}

// startFilter returns the transport for an engine that is joining, or rejoining if join is nil. For a joining engine,
// the filter only notes the target. For a rejoining one, it refuses the requests of elections.
func (s *Store) startFilter(join *joining) raft.Transport {
	admit := s.abstain
	if join != nil {
		admit = func(request any) error { return join.note(request, s.disk) }
	}
	f := filtered{s.trans, make(chan raft.RPC)}
	s.background.Go(func() { f.filter(admit) })
	return f
}

func (f filtered) Consumer() <-chan raft.RPC { return f.rpcs }

// filter passes requests to raft until the transport is closed, but refuses those for which admit returns an error.
func (f filtered) filter(admit func(request any) error) {
	for {
		var rpc raft.RPC
		select {
		case rpc = <-f.transport.Consumer():
		case <-f.end:
			return
		}
		if err := admit(rpc.Command); err != nil {
			rpc.Respond(nil, err)
			continue
		}
		select {
		case f.rpcs <- rpc:
		case <-f.end:
			return
		}
	}
}
