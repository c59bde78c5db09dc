package store

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// Barrier returns once all entries that were committed before are applied here. It writes an entry. It
// returns ErrNotLeader unless this engine leads.
func (s *Store) Barrier(ctx context.Context) error {
	return s.read(ctx, s.raft.Barrier)
}

// Verify returns once a majority of the voters has confirmed that this engine still leads. A View taken
// after that contains all that was acknowledged to any client before the call. It costs a round trip but
// no entry, except for the first call of each leadership. It returns ErrNotLeader unless this engine
// leads.
//
// This is the read index of Ongaro's thesis (2014, section 6.4), as raft's VerifyLeader implements it:
// answers that were already on their way count, too, so that it relies on clocks as much as the leader's
// lease does.
func (s *Store) Verify(ctx context.Context) error {
	term := s.raft.CurrentTerm()
	if s.verifiedTerm.Load() != term {
		// Entries that earlier leaders committed may not be applied here yet.
		if err := s.Barrier(ctx); err != nil {
			return err
		}
	}
	if err := s.read(ctx, func(time.Duration) raft.Future { return s.raft.VerifyLeader() }); err != nil {
		return err
	}
	if s.raft.CurrentTerm() != term {
		return ErrNotLeader // it leads again, but another engine may have committed entries in between
	}
	s.verifiedTerm.Store(term)
	return nil
}

// read calls raft for something that changes nothing.
func (s *Store) read(ctx context.Context, begin func(timeout time.Duration) raft.Future) error {
	err := s.awaitFuture(ctx, "cannot ask the other engines", begin)
	switch {
	case ctx.Err() != nil && errors.Is(err, ctx.Err()):
		return ctx.Err() // without the ErrLost that call has added
	case errors.Is(err, ErrLost):
		return ErrNotLeader // nothing can have changed
	}
	return err
}
