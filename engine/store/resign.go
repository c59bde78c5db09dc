package store

import (
	"cmp"
	"time"

	"github.com/hashicorp/raft"
)

// A leader whose disk takes no writes resigns. Raft itself blocks on the disk: it can neither transfer leadership nor
// step down, while its heartbeats keep the others from electing a new leader. So this engine stops sending to them,
// and counts as a follower of the leader that they elect.

// resignAfter is how long a leader's disk may take no writes.
const resignAfter = time.Second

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
			s.trans.hasResigned.Store(false) // a resignation ends when the disk recovers, or raft has stepped down
		}
		if leads := raftLeads && !s.trans.hasResigned.Load(); leads != announced {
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
	if s.trans.hasResigned.Load() {
		return
	}
	anyEngine := func(Member) bool { return true }
	if !s.canOthersElect(anyEngine) {
		return
	}
	s.trans.lastLeader.forget() // Leader would name the previous one, which would send agents in circles
	s.log.Error("this engine no longer leads: its disk takes no writes")
	s.trans.hasResigned.Store(true)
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
