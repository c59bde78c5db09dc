// Package advice recommends the commands that the cluster's state can refuse. It only names such a command after the
// functions that decide the real request have accepted it, on a fork of the state. It is pure.
//
// A Request is a command line with the way to try it, a Trial turns requests into steps, and Text words the steps.
package advice

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/operation"
	"orch/internal/prose"
)

// Request is a command that the state can refuse.
type Request struct {
	command      string
	discardsData bool
	// run decides the request as its handler does, and applies the result to the trial.
	run func(*Trial) error
}

// Trial is a state on which requests are tried. Its exported methods don't change it.
type Trial struct {
	view state.View
	now  time.Time
	// isLater is set if the state is the one after another step.
	isLater bool
	// leaving has the keys of the rows that earlier steps move or recover. A trial only starts those operations, so
	// the rows are still on their old nodes.
	leaving map[string]bool
	// assumptions has what the last request needs besides, and only a node can check.
	assumptions []string
	// shortfalls has the disk space that the targets of the last request's restores seem to lack.
	shortfalls operation.Shortfalls
}

// operator is the name under which requests are tried.
const operator = "advice"

// On returns a trial on a state.
func On(v state.View, now time.Time) Trial {
	return Trial{view: v, now: now, leaving: map[string]bool{}, shortfalls: operation.Shortfalls{}}
}

// After returns the trial for the steps that follow a request, or the request's refusal.
func (t Trial) After(r Request) (Trial, error) {
	next := On(t.view, t.now)
	next.isLater = true
	next.leaving = maps.Clone(t.leaving)
	if err := r.run(&next); err != nil {
		return t, err
	}
	return next, nil
}

// Try returns the step for a request, or its refusal. effect continues the command, as in "brings it back".
func (t Trial) Try(r Request, effect string) (*api.AdviceStep, error) {
	next, err := t.After(r)
	if err != nil {
		return nil, err
	}
	step := t.step(r, next.withShortfalls(effect))
	if len(next.assumptions) > 0 {
		step.Condition = "if " + prose.List(next.assumptions)
	}
	return step, nil
}

// Offer returns the step for a request, or no step if it would be refused.
func (t Trial) Offer(r Request, effect string) []*api.AdviceStep {
	step, err := t.Try(r, effect)
	if err != nil {
		return nil
	}
	return []*api.AdviceStep{step}
}

// OfferOrExplain returns the step for a request, or else a step without a command that says what is in its way.
func (t Trial) OfferOrExplain(r Request, effect string) *api.AdviceStep {
	step, err := t.Try(r, effect)
	if err != nil {
		return t.obstacle(err)
	}
	return step
}

func (t Trial) step(r Request, effect string) *api.AdviceStep {
	return &api.AdviceStep{Command: r.command, Effect: effect, AfterPrevious: t.isLater, DiscardsData: r.discardsData}
}

// apply applies a command to the trial's state, as the store would.
func (t *Trial) apply(c *api.Command) error {
	c.Time = timestamppb.New(t.now)
	c.Version = min(cmp.Or(t.view.Cluster().GetVersion(), state.CommandSet), state.CommandSet)
	fork := t.view.Fork()
	if err := fork.Apply(t.view.Index()+1, state.ForSet(c, c.Version)).Err; err != nil {
		return err
	}
	t.view = fork.View()
	return nil
}

// operationID returns an id for the next operation that the trial starts.
func (t Trial) operationID() string { return fmt.Sprint("trial-", t.view.Index()) }
