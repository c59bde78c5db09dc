package ingress

import (
	"context"
	"errors"
	"net/http"
	"strconv"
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
// skipped only if the request is safe.
func (b *backend) forward(ctx context.Context, a attempt) (*api.Target, error) {
	var state retryState
	for {
		target, err := b.reserveTarget(ctx, a, &state)
		if err != nil {
			return nil, err
		}
		start := time.Now()
		status, err := a.send(ctx, target)
		if err == nil {
			b.countResponse(a, target, start, status)
			return target, nil
		}
		b.release(target)
		failed, isTasksFault := errors.AsType[*failure](err)
		if !isTasksFault {
			if errors.Is(err, errGone) && time.Since(start) >= abandonedAfter {
				b.countAbandoned(target)
			}
			if state.hasTakenTurn && errors.Is(err, errOnlyHTTP1) {
				b.returnTurn() // it will be forwarded again, by HTTP/1
			}
			return nil, err
		}
		b.count(target, start, true, a.isMirrored())
		state.addFailure(target, failed)
		if !failed.wasReached() {
			continue // the task has seen nothing, so any request can go to another one
		}
		if failed.kind == badResponse || !a.isSafe() || state.seenBy == maxSeenBy {
			b.countClientFailure(target, failed)
			return nil, failed
		}
	}
}

// retryState is what forward remembers between the attempts for one request.
type retryState struct {
	tried        tries     // nil until an attempt fails, which spares most requests an allocation
	seenBy       int       // how many tasks may have seen the request
	hasTakenTurn bool      // the request has advanced backend.turn
	holdUntil    time.Time // zero until the request is first held

	lastTarget  *api.Target // of the latest attempt that has failed
	lastFailure *failure
	// finalFailure, if set, is what the client gets once all targets were tried. Otherwise the request is held then.
	finalFailure *failure
}

func (s *retryState) addFailure(target *api.Target, failed *failure) {
	if s.tried == nil {
		s.tried = tries{}
	}
	s.lastTarget, s.lastFailure = target, failed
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
	if len(state.tried) == 0 {
		state.hasTakenTurn = true
	}
	if target := b.pick(state.tried); target != nil {
		return target, nil
	}
	if state.finalFailure != nil {
		b.countClientFailure(state.lastTarget, state.finalFailure)
		return nil, state.finalFailure
	}
	if state.holdUntil.IsZero() {
		state.holdUntil = time.Now().Add(b.holdFor(b.limits.Hold))
	}
	target, err := b.holdRequest(ctx, a, state.tried, state.holdUntil)
	if err != nil {
		if state.lastTarget != nil {
			b.countClientFailure(state.lastTarget, state.lastFailure)
		}
		return nil, err
	}
	// The task that the client's cookie names may have come back while the request was held.
	if sticky := b.pickSticky(a, state.tried); sticky != nil {
		b.release(target)
		return sticky, nil
	}
	return target, nil
}

// countResponse counts a request to which a task has responded.
func (b *backend) countResponse(a attempt, target *api.Target, start time.Time, status int) {
	isServerError := status >= http.StatusInternalServerError
	b.count(target, start, isServerError, a.isMirrored())
	// Status 503 with Retry-After is how programs announce their maintenance (RFC 9110, 15.6.4).
	isMaintenance := status == http.StatusServiceUnavailable && a.hasRetryAfter()
	if isServerError && !isMaintenance {
		b.countClientFailure(target, broken(target.TaskId, "responded with status "+strconv.Itoa(status)))
	}
}

// countAbandoned counts a request whose client gave up. A task that hangs may show in no other way.
func (b *backend) countAbandoned(target *api.Target) {
	b.countClientFailure(target, unanswered(target.TaskId, "did not respond before the client gave up"))
	b.counters.add(b.key(target), time.Now(), func(s *span) { s.abandoned++ })
}

// holdFor returns how long to wait for a task: as long as usual, unless the service has autoscale.
func (b *backend) holdFor(usual time.Duration) time.Duration {
	if b.meter.Load() != nil {
		return b.limits.WakeHold
	}
	return usual
}

// holdRequest waits for a target as long as the client stays connected, but no longer than until.
func (b *backend) holdRequest(ctx context.Context, a attempt, tried tries, until time.Time) (*api.Target, error) {
	for {
		// A monitor's request doesn't wake the service. If that has just gone to sleep, no task would ever come.
		if a.isSafe() && b.meter.Load().staysAsleep() {
			return nil, errAsleep
		}
		// Nothing signals that an HTTP/1 client has left, so the wait is interrupted now and then to check.
		left := min(time.Until(until), watchInterval)
		if left <= 0 {
			return nil, errNoTask
		}
		wait, cancel := context.WithTimeout(ctx, left)
		target := b.pickOrWait(wait, tried)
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
