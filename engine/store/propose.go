package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

var (
	// ErrNotLeader means that another engine must be asked; Leader returns which.
	ErrNotLeader error = notLeader{}
	// ErrLost means that a command's outcome is unknown: it may or may not be committed.
	ErrLost = errors.New("the change was in progress and may still take effect")

	errClosing = errors.New("the engine is shutting down")
)

// enqueueTimeout limits how long raft may take to accept a call without another limit.
const enqueueTimeout = 10 * time.Second

// Propose commits c, in the cluster's current command set, and returns the result of applying it on
// this engine. It refuses a command that not every engine supports yet, as engines would apply it
// differently. After an error, nothing was or will be changed, except after ErrLost, which is also
// returned if ctx ends: then the command may still be committed. It sets c.Version.
func (s *Store) Propose(ctx context.Context, c *api.Command) (state.Result, error) {
	clusterSet := s.View().Cluster().GetVersion() // 0 until the cluster is created
	c.Version = state.CommandSet
	if clusterSet > 0 {
		c.Version = min(clusterSet, state.CommandSet)
	}
	c = state.ForSet(c, c.Version) // older sets get sentences in place of phrases
	// SetBeyond returns the set that c requires, or clusterSet if that suffices.
	if set := state.SetBeyond(c, clusterSet); clusterSet > 0 && set > clusterSet {
		return state.Result{}, fmt.Errorf("command set %d required, cluster is at %d: upgrade all engines first",
			set, clusterSet)
	}
	data, err := proto.Marshal(c)
	if err != nil {
		return state.Result{}, fmt.Errorf("cannot encode the command: %w", err)
	}
	if s.proposed != nil {
		defer func(start time.Time) { s.proposed(time.Since(start)) }(time.Now())
	}
	// Even raft.Apply can block for long, as raft waits for the disk.
	return s.call(ctx, func(timeout time.Duration) outcome {
		f := s.raft.Apply(data, timeout)
		if err := f.Error(); err != nil {
			return outcome{err: explain("cannot write the raft log", err)}
		}
		response := f.Response().(*state.Result)
		r := *response
		response.Deltas = nil // raft's cache of entries keeps the future, and would keep old rows with it
		return outcome{r, r.Err}
	})
}

// outcome is the result of a call to raft.
type outcome struct {
	result state.Result
	err    error
}

// call runs a call to raft and returns its outcome. Raft's calls can't be cancelled, so do runs on its own goroutine,
// and continues if call stops waiting because ctx ends or the disk takes no writes. The timeout that do gets only
// limits how long raft may take to accept the call.
func (s *Store) call(ctx context.Context, do func(timeout time.Duration) outcome) (state.Result, error) {
	if err := ctx.Err(); err != nil {
		return state.Result{}, err
	}
	writesFail, err := s.disk.writeFailure() // writesFail is closed when writes begin to fail
	if err != nil {
		return state.Result{}, err
	}
	timeout := enqueueTimeout
	if d, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(d)) // if d has just passed, raft sets no limit, but ctx ends the wait
	}
	if !s.admitCall() {
		return state.Result{}, errClosing
	}
	s.trans.pace.hurry() // an idle leader delays its requests to followers, which this call would wait for
	done := make(chan outcome, 1)
	go func() { // ends when raft answers: Close waits for it
		defer s.calls.Done()
		// Count this call before looking for a handover. Then either the handover waits for this call, or this call
		// sees the handover.
		s.noteCallBegun()
		o := outcome{err: ErrNotLeader}
		if !s.handingOver.Load() {
			o = do(timeout)
		}
		s.noteCallEnded()
		done <- o
	}()
	return s.awaitOutcome(ctx, done, writesFail)
}

// awaitFuture is call for a request to raft that has no result. failure is what its error says could not be done.
func (s *Store) awaitFuture(ctx context.Context, failure string, begin func(timeout time.Duration) raft.Future) error {
	_, err := s.call(ctx, func(timeout time.Duration) outcome {
		if err := begin(timeout).Error(); err != nil {
			return outcome{err: explain(failure, err)}
		}
		return outcome{}
	})
	return err
}

// awaitOutcome waits for a call that raft may have accepted. So if it stops waiting, the error is ErrLost.
func (s *Store) awaitOutcome(
	ctx context.Context, done <-chan outcome, writesFail <-chan struct{},
) (state.Result, error) {
	for {
		select {
		case o := <-done:
			return o.result, o.err
		case <-ctx.Done():
			return state.Result{}, fmt.Errorf("%w: %w", ErrLost, ctx.Err())
		case <-writesFail:
			again, err := s.disk.writeFailure()
			if err != nil {
				return state.Result{}, fmt.Errorf("%w: %w", ErrLost, err)
			}
			writesFail = again // writes work again already
		}
	}
}

// admitCall reports whether raft may still be called, and if so, makes Close wait for the call.
func (s *Store) admitCall() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closing {
		s.calls.Add(1)
	}
	return !s.closing
}

// explain translates raft's errors into this package's.
func explain(what string, err error) error {
	switch {
	case errors.Is(err, ErrLost):
		return err
	case errors.Is(err, raft.ErrNotLeader):
		return ErrNotLeader
	case errors.Is(err, raft.ErrLeadershipLost):
		return ErrLost
	case errors.Is(err, raft.ErrRaftShutdown): // it may be committed without being applied here
		return fmt.Errorf("%w: %w", ErrLost, errClosing)
	}
	return fmt.Errorf("%s: %w", what, err)
}

type notLeader struct{}

func (notLeader) Error() string { return "this engine does not lead the cluster" }

// Again reports that nothing was changed and the request can be retried immediately.
func (notLeader) Again() bool { return true }
