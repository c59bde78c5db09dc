package store

import (
	"context"
	"errors"
	"time"
)

// Barrier returns once all entries that were committed before are applied here. It writes an entry. It
// returns ErrNotLeader unless this engine leads.
func (s *Store) Barrier(ctx context.Context) error {
	return s.read(ctx, func(timeout time.Duration) error {
		return s.raft.Barrier(min(timeout, enqueueTimeout)).Error()
	})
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
	if s.caughtUp.Load() != term {
		// Entries that earlier leaders committed may not be applied here yet.
		if err := s.Barrier(ctx); err != nil {
			return err
		}
	}
	if err := s.read(ctx, func(time.Duration) error { return s.raft.VerifyLeader().Error() }); err != nil {
		return err
	}
	if s.raft.CurrentTerm() != term {
		return ErrNotLeader // it leads again, but another engine may have committed entries in between
	}
	s.caughtUp.Store(term)
	return nil
}

// read calls raft for something that changes nothing.
func (s *Store) read(ctx context.Context, do func(time.Duration) error) error {
	_, err := s.call(ctx, func(timeout time.Duration) outcome {
		if err := do(timeout); err != nil {
			return outcome{err: explain("cannot ask the other engines", err)}
		}
		return outcome{}
	})
	switch {
	case ctx.Err() != nil && errors.Is(err, ctx.Err()):
		return ctx.Err() // without the ErrLost that call has added
	case errors.Is(err, ErrLost):
		return ErrNotLeader // nothing can have changed
	}
	return err
}
