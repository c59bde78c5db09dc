package ingress

import (
	"cmp"
	"context"
	"errors"
	"time"

	"orch/engine/api"
)

// This file decides, for HTTP/1 and HTTP/2 alike, which task gets a request, and whether
// another one gets it when the first fails.

// attempt is a request to be sent to a task.
type attempt interface {
	// send sends the request to a target and waits for the response's head. An error other than
	// *failure isn't the task's.
	send(context.Context, *api.Target) (status int, err error)
	// isSafe reports whether two tasks may see the request.
	isSafe() bool
	// hasClientGone reports whether the client has left.
	hasClientGone() bool
	// isMirrored reports whether the new version gets a copy of the request.
	isMirrored() bool
	// hasRetryAfter reports whether the response has a Retry-After field.
	hasRetryAfter() bool
}

var (
	errGone   = errors.New("the client has left")
	errNoTask = errors.New("no task of the service is ready")
)

// maxSeenBy is how many tasks may see a request without answering it: the request itself may
// be the cause.
const maxSeenBy = 3

// abandonedAfter is how long a client must have waited for a response, for its leaving to count as a failure.
const abandonedAfter = time.Second

// forward sends a request to a task, which stays reserved until the caller releases it. Tasks
// that can't be reached are skipped. A task that may have seen the request, but sent nothing, is
// skipped only if the request is safe. The attempts are counted in an account, which must be new.
func (b *backend) forward(ctx context.Context, a attempt, counted *account) (*api.Target, error) {
	var state retryState
	for {
		target, err := b.reserveTarget(ctx, a, &state)
		if err != nil {
			if reason := cmp.Or(state.finalFailure, state.lastFailure); reason != nil {
				counted.countClientFailure(reason)
			} else {
				b.countWithoutTask(ctx, state.heldAt)
			}
			return nil, err
		}
		counted.begin(b, target)
		status, err := a.send(ctx, target)
		counted.isMirrored = a.isMirrored()
		if err == nil {
			counted.countResponse(a, status)
			return target, nil
		}
		b.release(target)
		failed, isTasksFault := errors.AsType[*failure](err)
		if !isTasksFault {
			switch {
			case errors.Is(err, errOnlyHTTP1): // the translator will forward it again
				b.returnTurn(state.turn)
				counted.withdrawAll()
			case errors.Is(err, errGone):
				counted.countCanceled(errors.Is(context.Cause(ctx), errLate))
			default: // the request is at fault, as when its body is too large
				counted.withdraw()
			}
			return nil, err
		}
		counted.countRefused()
		state.addFailure(target, failed)
		if !failed.wasReached() {
			continue // the task has seen nothing, so any request can go to another one
		}
		if failed.kind == badResponse || !a.isSafe() || state.seenBy == maxSeenBy {
			counted.countClientFailure(failed)
			return nil, failed
		}
	}
}

// retryState is what a backend remembers between the attempts for one request or connection.
type retryState struct {
	tried             tries // nil until an attempt fails, which spares most requests an allocation
	seenBy            int   // how many tasks may have seen the request
	turn              turn
	heldAt, holdUntil time.Time // zero until the request is first held

	lastFailure *failure // of the latest attempt that has failed
	// finalFailure, if set, is what the client gets once all targets were tried. Otherwise the request is held then.
	finalFailure *failure
}

func (s *retryState) addFailure(target *api.Target, failed *failure) {
	if s.tried == nil {
		s.tried = tries{}
	}
	s.lastFailure = failed
	if failed.wasReached() {
		s.tried[target.TaskId] = reached
		s.seenBy++
	} else {
		s.tried[target.TaskId] = notReached
	}
	// Waiting helps with a task that doesn't listen yet, but not with one that drops requests or fails TLS handshakes.
	if failed.kind != noConnection {
		s.finalFailure = failed
	}
}

// reserveTarget returns the target for a request's next attempt. It holds the request while there is none.
func (b *backend) reserveTarget(ctx context.Context, a attempt, state *retryState) (*api.Target, error) {
	if sticky := b.pickSticky(a, state.tried); sticky != nil {
		return sticky, nil
	}
	if target := b.pick(state); target != nil {
		return target, nil
	}
	if state.finalFailure != nil {
		return nil, state.finalFailure
	}
	if state.holdUntil.IsZero() {
		state.heldAt = time.Now()
		state.holdUntil = state.heldAt.Add(b.holdFor(b.limits.Hold))
	}
	target, err := b.holdRequest(ctx, a, state)
	if err != nil {
		return nil, err
	}
	// The task that the client's cookie names may have come back while the request was held.
	if sticky := b.pickSticky(a, state.tried); sticky != nil {
		b.release(target)
		return sticky, nil
	}
	return target, nil
}

// holdFor returns how long to wait for a task: as long as usual, unless the service has autoscale or has been down
// for long.
func (b *backend) holdFor(usual time.Duration) time.Duration {
	hold := usual
	if b.meter.Load() != nil {
		hold = b.limits.WakeHold
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	// Holding bridges a restart or a move. After two whole periods, it is an outage, and clients are better off with
	// an error that they can show or fail over on.
	if !b.downSince.IsZero() && time.Since(b.downSince) > 2*max(hold, holdTimeout) {
		return 0
	}
	return hold
}

// holdRequest waits for a target as long as the client stays connected, but no longer than state.holdUntil.
func (b *backend) holdRequest(ctx context.Context, a attempt, state *retryState) (*api.Target, error) {
	for {
		// A monitor's request doesn't wake the service. If that has just gone to sleep, no task would ever come.
		if a.isSafe() && b.meter.Load().staysAsleep() {
			return nil, errAsleep
		}
		// Nothing signals that an HTTP/1 client has left, so the wait is interrupted now and then to check.
		left := min(time.Until(state.holdUntil), watchInterval)
		if left <= 0 {
			return nil, errNoTask
		}
		wait, cancel := context.WithTimeout(ctx, left)
		target := b.pickOrWait(wait, state)
		full := target == nil && wait.Err() == nil // too many requests wait, or the port isn't published
		cancel()
		switch {
		case target != nil:
			return target, nil
		case a.hasClientGone() || ctx.Err() != nil:
			return nil, errGone
		case full:
			return nil, errNoTask
		}
	}
}
