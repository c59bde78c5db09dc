package scaleloop

import (
	"context"
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
)

// slowCall is how long a call of a policy may take before the policy is suspect. An ordinary one takes about 1 ms.
const slowCall = 250 * time.Millisecond

// lanes are the two child processes that run policies. A policy that was slow or has failed moves to the suspect lane,
// so that it holds up the other policies only once. It returns after a run without trouble.
type lanes struct{ usual, suspect lane }

// lane passes calls to a strategy one at a time, as its worker would. Waiting here instead can be canceled, and doesn't
// count as the time of the call.
type lane struct {
	strategy rollout.Strategy
	turn     chan struct{} // has a value during a call
}

func newLane(s rollout.Strategy) lane { return lane{s, make(chan struct{}, 1)} }

// policyCalls is the rollout.Strategy of one run of a policy.
type policyCalls struct {
	ctx        context.Context
	lanes      lanes
	wasSuspect bool // after its previous run

	wasSlow   bool // any call of this run
	hasFailed bool // only its last call, as scale.Ask may try again with another input
}

// Next implements rollout.Strategy.
func (c *policyCalls) Next(q rollout.Question) (*api.Op, error) {
	l := c.lanes.usual
	if c.wasSuspect || c.wasSlow {
		l = c.lanes.suspect
	}
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-c.ctx.Done():
		return nil, c.ctx.Err()
	}
	start := time.Now()
	op, err := l.strategy.Next(q)
	c.wasSlow = c.wasSlow || time.Since(start) > slowCall
	c.hasFailed = err != nil
	return op, err
}
