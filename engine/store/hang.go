package store

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// hangAfter is how long a write may take before its disk counts as hanging.
	hangAfter = 3 * time.Second
	// probeTimeout is how long a write may take on an engine that is to replace a leader. An election takes several.
	probeTimeout = time.Second
	// distrustFor is how long an engine fails probes after one of its writes has hung.
	distrustFor = 30 * time.Second
	// probeEvery is the interval for checking writes in progress, and for probing while one hangs.
	probeEvery = 500 * time.Millisecond
)

// timed runs a write, and records how long it waits for the disk.
func (p *retryLog) timed(write func() error) error {
	p.count(+1)
	defer p.count(-1)
	return write()
}

func (p *retryLog) count(writes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting() >= hangAfter {
		p.hung = time.Now()
	}
	if writes < 0 || p.writes == 0 {
		p.progress = time.Now()
	}
	if p.writes += writes; writes < 0 && p.isGivenUp {
		p.setLocked(nil)
	}
	p.writing.Set()
}

// waiting returns how long writes have been waiting without one of them returning. The caller must hold mu.
func (p *retryLog) waiting() time.Duration {
	if p.writes == 0 {
		return 0
	}
	return time.Since(p.progress)
}

// Hang returns an error while a write to the log has been waiting for several seconds. That write may still succeed.
func (s *Store) Hang() error {
	_, err := s.disk.hang(false)
	return err
}

// hang reports whether a write is in progress, and returns an error if it hangs. With giveUp, it then counts as failing
// until it returns.
func (p *retryLog) hang(giveUp bool) (isWriting bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d := p.waiting(); d >= hangAfter {
		err = fmt.Errorf("its disk hangs: a write to the raft log in %s has been waiting for %s", p.dir,
			d.Round(time.Second))
		if giveUp && p.err == nil {
			p.setLocked(fmt.Errorf("cannot write the raft log in %s: its disk hangs", p.dir))
			p.isGivenUp = true
		}
	}
	return p.writes > 0, err
}

// watchWrites gives up a leader's write that hangs, which makes the leader resign, if the disks of the others work.
// They must pass two probes in a row, because a stall of shared storage ends for all engines at about the same time.
func (s *Store) watchWrites() {
	var again <-chan time.Time // nil while nothing is written
	for passed := false; ; {
		writing := s.disk.writing.C()
		if again != nil {
			writing = nil
		}
		select {
		case <-s.resign.end:
			return
		case <-writing:
		case <-again:
		}
		passes := s.Hang() != nil && s.Leads() && s.replaceable(s.canWrite)
		isWriting, _ := s.disk.hang(passed && passes)
		if passed, again = passes, nil; isWriting {
			again = time.After(probeEvery)
		}
	}
}

// canWrite probes another engine's disk. A probe is a pre-vote for term 0, which raft never sends, and which older
// engines refuse.
func (s *Store) canWrite(m Member) bool {
	q, a := raft.RequestPreVoteRequest{RPCHeader: s.trans.standRequest(s.id).RPCHeader}, raft.RequestPreVoteResponse{}
	return s.trans.RequestPreVote(raft.ServerID(m.ID), raft.ServerAddress(m.Address), &q, &a) == nil && a.Granted
}

// answerProbe responds to a probe. It adds no write to a disk that is busy or has just been slow.
func (p *retryLog) answerProbe(rpc raft.RPC) {
	p.mu.Lock()
	isIdle, start := p.writes == 0 && time.Since(p.hung) >= distrustFor, time.Now()
	p.mu.Unlock()
	works := isIdle && p.timed(func() error { return p.StableStore.SetUint64([]byte("orch-opened"), 1) }) == nil
	rpc.Respond(&raft.RequestPreVoteResponse{Granted: works && time.Since(start) < probeTimeout}, nil)
}
