package eval

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rollout"
)

// resumeFrom is the length of a journal from which a Resumer keeps the call of its strategy. Shorter ones are replayed,
// exactly as on an engine.
const resumeFrom = 64

// Resumer gives the same answers as its Strategies, but faster for long rollouts. Replaying a strategy for each op
// takes quadratic time, about 20 seconds for rollout.MaxOps. An engine spreads that over the rollout, but a simulation
// would make its user wait. So a Resumer lets the call wait for the result of each op instead of ending it there.
//
// It is for one goroutine, which has to call Close.
type Resumer struct {
	Strategies *Strategies

	calls   map[string]*waitingCall // by the rollout's id
	running sync.WaitGroup
}

var _ rollout.Strategy = (*Resumer)(nil)

// waitingCall is a call of a strategy that has answered question with op, and waits for a longer journal.
type waitingCall struct {
	question rollout.Question
	op       *api.Op

	journals chan []*api.Op
	ops      chan *api.Op
	ended    <-chan struct{}
	end      context.CancelFunc
}

// Next implements rollout.Strategy.
func (r *Resumer) Next(q rollout.Question) (*api.Op, error) {
	if q.Alert || q.Scale != nil || len(q.Journal) < resumeFrom {
		return r.Strategies.Next(q)
	}
	c := r.calls[q.Rollout.Id]
	switch {
	case c == nil || !extends(q, c.question):
		c = r.start(q)
	case len(q.Journal) == len(c.question.Journal):
		return proto.CloneOf(c.op), nil
	default:
		select {
		case c.journals <- q.Journal:
		case <-c.ended:
		}
	}
	select {
	case c.op = <-c.ops:
		c.question = q
		return proto.CloneOf(c.op), nil
	case <-c.ended:
		// The strategy has an error, or the call has used up its time by waiting. Only a replay can tell which.
		delete(r.calls, q.Rollout.Id)
		return r.Strategies.Next(q)
	}
}

// start calls the strategy of q, in the place of the rollout's earlier call.
func (r *Resumer) start(q rollout.Question) *waitingCall {
	if old := r.calls[q.Rollout.Id]; old != nil {
		old.end()
	} else if r.calls == nil {
		r.calls = map[string]*waitingCall{}
	}
	ctx, end := context.WithCancel(context.Background())
	c := &waitingCall{journals: make(chan []*api.Op), ops: make(chan *api.Op), ended: ctx.Done(), end: end}
	r.calls[q.Rollout.Id] = c
	r.running.Go(func() {
		defer end()
		_, _ = r.Strategies.next(q, c.await) // Next replays the strategy to get the error
	})
	return c
}

// await hands op to Next and returns the journal that has its result, or nil to end the call.
func (c *waitingCall) await(op *api.Op) []*api.Op {
	if _, err := proto.Marshal(op); err != nil {
		return nil // an engine couldn't store it, and the replay in Next reports that
	}
	select {
	case c.ops <- op:
	case <-c.ended:
		return nil
	}
	select {
	case journal := <-c.journals:
		return journal
	case <-c.ended:
		return nil
	}
}

// Close ends the calls that are waiting.
func (r *Resumer) Close() {
	for _, c := range r.calls {
		c.end()
	}
	r.running.Wait()
	r.calls = nil
}

// extends reports whether q is the question before, with the same or more ops. The parts of rows never change, so
// comparing their pointers is enough, and one that was merely copied costs a replay.
func extends(q, before rollout.Question) bool {
	a, b := q.Rollout, before.Rollout
	sameSpecs := a.From == b.From && a.To == b.To
	sameVersions := a.FromVersion == b.FromVersion && a.ToVersion == b.ToVersion
	sameStrategy := a.Policy == b.Policy && q.Bundle == before.Bundle && q.ParamsJson == before.ParamsJson
	if !sameSpecs || !sameVersions || !sameStrategy {
		return false
	}
	n := len(before.Journal)
	return len(q.Journal) >= n && slices.Equal(q.Journal[:n], before.Journal)
}
