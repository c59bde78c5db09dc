package store

import (
	"time"

	"github.com/hashicorp/raft"
)

// A disk can block a write instead of failing it. This file notices that, and has a leader resign if another engine
// would do better:
//
//  1. retryLog.trackWrite tracks every write to the log.
//  2. While a leader's write hangs, Store.watchWrites probes the other engines' disks.
//  3. Each of them tries a write of its own, in retryLog.answerProbe.
//  4. If enough of them are quick, the leader gives up its write. That counts as a failed write, so it resigns
//     (resign.go).

const (
	// hangAfter is how long a write may take before its disk counts as hanging.
	hangAfter = 3 * time.Second
	// probeTimeout is how long a write may take on an engine that is to replace a leader. An election takes several.
	probeTimeout = time.Second
	// distrustFor is how long an engine fails probes after one of its writes has hung.
	distrustFor = 30 * time.Second
	// probeEvery is the interval for checking writes in progress, and for probing while one hangs.
	probeEvery = 500 * time.Millisecond
	// probesToResign is how many probes in a row the other engines must pass. One isn't enough: a stall of shared
	// storage ends for all engines at about the same time, so the leader's write may be about to return, too.
	probesToResign = 2
)

// watchWrites gives up a leader's write that hangs while the disks of the other engines work. It runs until the store
// is closed.
func (s *Store) watchWrites() {
	passedInARow := 0
	for s.awaitWriteCheck() {
		if s.Hang() != nil && s.Leads() && s.canOthersElect(s.passesDiskProbe) {
			passedInARow++
		} else {
			passedInARow = 0
		}
		if passedInARow >= probesToResign {
			s.disk.failHangingWrite()
		}
	}
}

// awaitWriteCheck waits for probeEvery while a write is in progress, and otherwise for the next write, so that an idle
// engine needs no timer. It returns false if the store is closed.
func (s *Store) awaitWriteCheck() bool {
	if s.disk.isWriting() {
		return s.sleep(probeEvery)
	}
	return s.await(s.disk.writing.C())
}

// passesDiskProbe probes another engine's disk.
func (s *Store) passesDiskProbe(m Member) bool {
	probe := raft.RequestPreVoteRequest{RPCHeader: s.trans.header(s.id), Term: 0} // see isProbe
	var response raft.RequestPreVoteResponse
	err := s.trans.RequestPreVote(raft.ServerID(m.ID), raft.ServerAddress(m.Address), &probe, &response)
	return err == nil && response.Granted
}

// isProbe reports whether a request is a probe of the disk. A probe is a pre-vote for term 0, which raft never sends,
// and which older engines refuse.
func isProbe(rpc raft.RPC) bool {
	request, ok := rpc.Command.(*raft.RequestPreVoteRequest)
	return ok && request.Term == 0
}

func (r *retryLog) answerProbe(rpc raft.RPC) {
	rpc.Respond(&raft.RequestPreVoteResponse{Granted: r.runProbe()}, nil)
}

// runProbe reports whether the disk completes a write within probeTimeout.
func (r *retryLog) runProbe() bool {
	r.mu.Lock()
	writes := r.writes
	r.mu.Unlock()
	if writes.pending > 0 {
		return false // probes must not pile up on a slow disk
	}
	if time.Since(writes.lastHang) < distrustFor {
		return false // stalls that come and go on all engines must not pass leadership around
	}
	start := time.Now()
	err := r.trackWrite(func() error { return testWrite(r.StableStore) })
	return err == nil && time.Since(start) < probeTimeout
}

// testWrite writes a record that nothing reads, to see whether the disk works.
func testWrite(stable raft.StableStore) error { return stable.SetUint64([]byte("orch-opened"), 1) }
