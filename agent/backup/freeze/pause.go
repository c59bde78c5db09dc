package freeze

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Pause is one period in which tasks are frozen.
type Pause struct {
	limit  time.Duration
	ctx    context.Context
	end    context.CancelCauseFunc
	frozen chan struct{} // closed when all tasks are
	over   chan struct{} // closed when none is any more
	last   event         // valid once over is closed
}

// ExpiredError is the error of a pause that has lasted as long as it may.
type ExpiredError struct{ Limit time.Duration }

// Error implements error.
func (e *ExpiredError) Error() string {
	return fmt.Sprintf("the tasks were thawed after max_pause (%s)", e.Limit)
}

// Context returns a context that ends, with the reason as its cause, when the tasks begin to be thawed.
func (p *Pause) Context() context.Context { return p.ctx }

// thawTimeout is how long Thaw waits. The attempts go on after that.
const thawTimeout = 30 * time.Second

// Thaw thaws the tasks, and returns how long they were paused. It fails unless all of them were frozen until now. It
// may be called more than once.
func (p *Pause) Thaw() (time.Duration, error) {
	p.end(errThawRequested)
	cause := context.Cause(p.ctx)
	select {
	case <-p.over:
	case <-time.After(thawTimeout):
		const stuck = "the runtime has not confirmed within %s that the tasks are thawed, and orch keeps trying: " +
			"see `orch doctor`"
		if cause != errThawRequested {
			return 0, fmt.Errorf("%v; "+stuck, cause, thawTimeout)
		}
		return 0, fmt.Errorf(stuck, thawTimeout)
	}
	if cause != errThawRequested {
		return p.last.Paused, cause
	}
	return p.last.Paused, p.errorOf(p.last)
}

// note takes in an event of the pause.
func (p *Pause) note(e event) {
	if err := p.errorOf(e); err != nil {
		p.end(err)
	}
	switch e.Kind {
	case frozen:
		close(p.frozen)
	case ending:
		// Only the first cause counts. If neither this process nor an error has ended the pause, a signal has.
		p.end(errors.New("the tasks were thawed early, as their watchdog got a signal"))
	case thawed:
		p.last = e
	}
}

func (p *Pause) errorOf(e event) error {
	switch {
	case e.Expired:
		return &ExpiredError{p.limit}
	case e.Error != "":
		return errors.New(e.Error)
	}
	return nil
}
