package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// ErrNobody means that no other engine can take over leadership.
var ErrNobody = errors.New("no other engine that has a vote answers")

// Transfer hands leadership to a voter that answers and has the whole log. It returns once this engine no longer
// leads. Meanwhile, other calls return ErrNotLeader.
func (s *Store) Transfer(ctx context.Context) error {
	return s.transfer(ctx, func(string) bool { return true })
}

// TransferTo hands leadership to one of the voters with these ids.
func (s *Store) TransferTo(ctx context.Context, ids ...string) error {
	return s.transfer(ctx, func(id string) bool { return slices.Contains(ids, id) })
}

func (s *Store) transfer(ctx context.Context, isEligible func(id string) bool) error {
	if !s.Leads() {
		return ErrNotLeader
	}
	var candidates []Member
	for _, m := range s.voters() {
		id := raft.ServerID(m.ID)
		if id != s.id && isEligible(m.ID) && s.trans.hasAnsweredWithin(id, s.timing.Heartbeat) {
			candidates = append(candidates, m)
		}
	}
	if len(candidates) == 0 {
		return ErrNobody
	}
	_, err := s.call(ctx, func(time.Duration) outcome { return outcome{err: s.handOver(ctx, candidates)} })
	return err
}

// handOver refuses new calls, waits until the open calls have ended and a candidate has the whole log, and tells that
// candidate to stand for election (Ongaro's thesis, 2014, section 3.10). It polls until this engine has lost that
// election. It must run within Store.call, because tellSuccessor counts it as the one open call.
// Raft's own transfer isn't used, because it can block forever (hashicorp/raft#696).
func (s *Store) handOver(ctx context.Context, candidates []Member) error {
	if s.handingOver.Swap(true) { // another handover is in progress
		return ErrNotLeader
	}
	defer s.handingOver.Store(false)
	ctx, cancel := context.WithTimeout(ctx, 2*s.timing.Election)
	defer cancel()
	told := false
	for s.Leads() {
		if !told {
			var err error
			if told, err = s.tellSuccessor(candidates); err != nil {
				return err
			}
		}
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return errors.New("no other engine took over in time")
		}
	}
	return nil
}

// tellSuccessor makes the first candidate that has the whole log stand for election. It returns false if it is too
// early for that.
func (s *Store) tellSuccessor(candidates []Member) (told bool, err error) {
	if s.commits.openCalls() != 1 {
		return false, nil // a call other than the handover itself may still append to the log
	}
	endOfLog := position{s.Term(), s.raft.LastIndex()}
	for _, m := range candidates {
		id := raft.ServerID(m.ID)
		if !s.trans.hasStored(id, endOfLog) {
			continue
		}
		request := s.trans.standRequest(s.id)
		err := s.trans.TimeoutNow(id, raft.ServerAddress(m.Address), request, &raft.TimeoutNowResponse{})
		if err != nil {
			return false, fmt.Errorf("cannot tell engine %s to take over: %w", id, err)
		}
		return true, nil
	}
	return false, nil
}
