package store

import (
	"time"

	"github.com/hashicorp/raft"
)

// catchUp keeps an engine from standing for election while its log is incomplete. An empty log receives the cluster's
// history, including old lists of voters, and raft acts on each list as it arrives. If the engine once was the only
// voter, it could elect itself halfway through. The two kinds are joining and rejoining.
type catchUp interface {
	// isReached reports whether a log with this last index is long enough.
	isReached(last uint64) bool
	// admit sees each request of another engine before raft does, and refuses it by returning an error.
	admit(s *Store, request any) error
}

// never is the election timeout of an engine that is joining or rejoining.
const never = 100_000 * time.Hour

// enableElectionsAfter sets the real election timeouts once the log has caught up.
func (s *Store) enableElectionsAfter(pending catchUp) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !pending.isReached(s.raft.LastIndex()) {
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

func (s *Store) startFilter(pending catchUp) raft.Transport {
	admit := func(request any) error { return pending.admit(s, request) }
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
