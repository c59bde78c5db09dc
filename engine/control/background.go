package control

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/internal/wake"
)

// Asker runs one probe, however long that takes.
type Asker interface {
	Ask(context.Context, rollout.ProbeOf) *api.Sample // never nil
}

// asked runs strategies and probes in the background, so that the loop never waits for them: Next
// and Probe return at once, and the loop is woken when results are there. Results are cached by the
// question. They are lost when the engine stops leading, and the next leader asks again.
type asked struct {
	ctx      context.Context
	strategy rollout.Strategy
	asker    Asker
	run      background
	ready    []string // services with new results; only the loop uses it

	mu      sync.Mutex
	ops     map[string]*answer // by rollout
	samples map[string]*answer // by key
	room    chan struct{}
}

// background is the part of a loop.Run that asked needs.
type background interface {
	Go(work func())
	Post(do func())
}

type answer struct {
	key    string
	done   bool
	at     time.Time
	op     *api.Op
	err    error
	sample *api.Sample
}

// atOnce is how many questions are asked at the same time.
const atOnce = 8

func newAsked(ctx context.Context, run background, s rollout.Strategy, a Asker) *asked {
	return &asked{
		ctx: ctx, run: run, strategy: s, asker: a, ops: map[string]*answer{},
		samples: map[string]*answer{}, room: make(chan struct{}, atOnce),
	}
}

// world returns the World that rollouts ask.
func (a *asked) world() rollout.World {
	w := rollout.World{Strategy: a}
	if a.asker != nil {
		w.Prober = a
	}
	return w
}

// Next implements rollout.Strategy. A journal only grows, and ops that have ended never change, so
// its length and its last op identify it. Only the first op is pinned again as long as it is the
// last.
func (a *asked) Next(q rollout.Question) (*api.Op, error) {
	last := q.Journal[len(q.Journal)-1]
	// Without its times: an op that ends in this pass isn't committed yet and ends again in the next.
	what := spec.Hash(&api.Op{
		Kind: last.Kind, Ok: last.Ok, Reason: last.Reason, Failed: last.Failed, Slots: last.Slots,
		Removed: last.Removed, Replicas: last.Replicas, Nodes: last.Nodes, Places: last.Places,
	})
	key := fmt.Sprint(q.Rollout.CreatedAt.AsTime().UnixNano(), q.Rollout.BundleHash,
		q.Rollout.Generation, len(q.Journal), what)
	a.mu.Lock()
	defer a.mu.Unlock()
	if known := a.ops[q.Rollout.Id]; known != nil && known.key == key {
		known.at = time.Now()
		if !known.done {
			return nil, rollout.ErrPending
		}
		return known.op, known.err
	}
	got := &answer{key: key, at: time.Now()}
	forget(a.ops)
	a.ops[q.Rollout.Id] = got
	a.start(q.Rollout.ServiceId, got, func() again {
		op, err := a.strategy.Next(q)
		a.mu.Lock()
		defer a.mu.Unlock()
		got.op, got.err = op, err
		switch {
		case errors.Is(err, rollout.ErrUnasked):
			return always
		case errors.Is(err, rollout.ErrUnavailable):
			return aFewTimes
		}
		return never
	})
	return nil, rollout.ErrPending
}

// Probe implements rollout.Prober.
func (a *asked) Probe(key string, ask rollout.ProbeOf) *api.Sample {
	a.mu.Lock()
	defer a.mu.Unlock()
	if known := a.samples[key]; known != nil {
		known.at = time.Now()
		return known.sample
	}
	got := &answer{at: time.Now()}
	forget(a.samples)
	a.samples[key] = got
	a.start(ask.Service, got, func() again {
		sample := a.asker.Ask(a.ctx, ask)
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.ctx.Err() == nil { // else the sample only failed because the loop ends
			got.sample = sample
		}
		return never
	})
	return nil
}

// again is whether a question is asked again.
type again int

const (
	never     again = iota
	aFewTimes       // mostTries in all: the question itself may be what kills its process
	always          // the engine couldn't ask, which is temporary
)

// The pause between two tries doubles each time.
const (
	mostTries  = 7
	firstPause = 100 * time.Millisecond
	mostPause  = 10 * time.Second
)

// start runs do in the background until it needs no further try, and then reports new results for
// the service.
func (a *asked) start(service string, got *answer, do func() again) {
	a.run.Go(func() {
		pause := firstPause
		for try := 1; ; try++ {
			select {
			case a.room <- struct{}{}:
			case <-a.ctx.Done():
				return
			}
			again := do()
			<-a.room
			if again == never || again == aFewTimes && try >= mostTries {
				break
			}
			if !wake.Sleep(a.ctx, pause) {
				return
			}
			pause = min(2*pause, mostPause)
		}
		a.mu.Lock()
		got.done = true
		a.mu.Unlock()
		a.run.Post(func() { a.ready = append(a.ready, service) })
	})
}

// take returns the services that have new results.
func (a *asked) take() []string {
	all := a.ready
	a.ready = nil
	return all
}

// forgotten is after how long without use a result is dropped.
const forgotten = 10 * time.Minute

func forget(all map[string]*answer) {
	if len(all)%256 != 255 {
		return
	}
	maps.DeleteFunc(all, func(_ string, x *answer) bool { return x.done && time.Since(x.at) > forgotten })
}
