package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// requestTimeout is how long a request waits for its commit. It is enough for a large release on a slow link.
const requestTimeout = 5 * time.Minute

// Requests is the store for handlers of requests. A leader that can't commit stays the leader if no other engine could
// do better, as when the only engine's disk hangs. Its own loops wait for that to end, but a caller needs an answer.
type Requests struct {
	*Store
	// Timeout limits the wait for a commit; 0: five minutes.
	Timeout time.Duration
}

var errNoCommit = errors.New("the leader has not committed it")

// Propose is like Store.Propose, but gives up with ErrLost after the timeout. Until the next commit, it then refuses
// further commands, as they were checked against a state that may lack the lost one.
func (r Requests) Propose(ctx context.Context, c *api.Command) (state.Result, error) {
	timeout := cmp.Or(r.Timeout, requestTimeout)
	if stall := r.Stalled(); stall >= timeout {
		return state.Result{}, fmt.Errorf("the leader has committed nothing for %s, so it accepts no changes: "+
			"see `orch doctor`", span.Format(stall.Round(time.Second)))
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errNoCommit)
	defer cancel()
	result, err := r.Store.Propose(ctx, c)
	if errors.Is(err, ErrLost) && errors.Is(context.Cause(ctx), errNoCommit) {
		return result, fmt.Errorf("%w, but %w within %s: see `orch doctor`", ErrLost, errNoCommit, span.Format(timeout))
	}
	return result, err
}
