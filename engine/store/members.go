package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Member is one server of raft's configuration.
type Member struct {
	ID, Address string
	Voter       bool
}

// Members returns the servers of the newest configuration that this engine knows, sorted by id. It
// may not be committed yet.
func (s *Store) Members() []Member {
	f := s.raft.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	var all []Member
	for _, server := range f.Configuration().Servers {
		all = append(all, Member{string(server.ID), string(server.Address), server.Suffrage == raft.Voter})
	}
	slices.SortFunc(all, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// voters returns the Members that have a vote.
func (s *Store) voters() (all []Member) {
	for _, m := range s.Members() {
		if m.Voter {
			all = append(all, m)
		}
	}
	return all
}

// anyConfiguration has raft accept a change of its servers whatever its present configuration is.
const anyConfiguration = 0

// AddNonvoter adds a server that replicates the log without a vote, or changes the address of an existing one, which
// keeps its vote. Like the methods below, it returns once the change is committed, returns ErrNotLeader unless this
// engine leads, and may still take effect after ErrLost.
func (s *Store) AddNonvoter(ctx context.Context, id, address string) error {
	return s.change(ctx, func(timeout time.Duration) raft.Future {
		return s.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(address), anyConfiguration, timeout)
	})
}

// AddVoter gives a server a vote, or changes its address. It counts for the majority immediately,
// so let it catch up as a nonvoter first.
func (s *Store) AddVoter(ctx context.Context, id, address string) error {
	return s.change(ctx, func(timeout time.Duration) raft.Future {
		return s.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(address), anyConfiguration, timeout)
	})
}

// Remove removes a server. It is no error if there is no such server. A leader that removes itself
// steps down.
func (s *Store) Remove(ctx context.Context, id string) error {
	return s.change(ctx, func(timeout time.Duration) raft.Future {
		return s.raft.RemoveServer(raft.ServerID(id), anyConfiguration, timeout)
	})
}

// Leads reports whether this engine leads, as far as it knows.
func (s *Store) Leads() bool { return s.raft.State() == raft.Leader && !s.trans.hasResigned.Load() }

// LeaderContact returns when this engine last heard from a leader: now if it leads, zero if never.
func (s *Store) LeaderContact() time.Time {
	if s.Leads() {
		return time.Now()
	}
	_, heard := s.Predecessor() // raft sees no heartbeats while it waits for the disk
	return slices.MaxFunc([]time.Time{heard, s.raft.LastContact()}, time.Time.Compare)
}

// Term returns raft's current term, which rises with each election.
func (s *Store) Term() uint64 { return s.raft.CurrentTerm() }

// Applied returns the index of the last entry that this engine has applied.
func (s *Store) Applied() uint64 { return s.raft.AppliedIndex() }

// change begins a change of raft's configuration, and waits until it is committed.
func (s *Store) change(ctx context.Context, begin func(timeout time.Duration) raft.Future) error {
	err := s.awaitFuture(ctx, "cannot change the engines", begin)
	if err != nil && ctx.Err() != nil && !errors.Is(err, ErrLost) { // such as the bare error of ctx
		return fmt.Errorf("cannot change the engines: %w", err)
	}
	return err
}
