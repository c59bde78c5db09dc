package control

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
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

// backgroundCalls runs strategies and probes in the background, so that the loop never waits for them: Next
// and Probe return at once, and the loop is woken when results are there. Results are cached by the
// question. They are lost when the engine stops leading, and the next leader asks again.
//
// For example, the first call of Next starts the strategy, and returns ErrPending. Once the strategy has responded, the
// loop plans for the service again. That pass asks the same question, and finds the result in the cache.
type backgroundCalls struct {
	ctx       context.Context
	strategy  rollout.Strategy
	asker     Asker
	run       background
	semaphore chan struct{} // has a value for each call in progress
	answered  []string      // services with new results; only the loop's goroutine uses it

	mu      sync.Mutex
	ops     map[string]*callResult // by rollout
	samples map[string]*callResult // by key
}

// background is the part of a loop.Run that backgroundCalls needs.
type background interface {
	Go(work func())
	Post(do func())
}

// callResult is the result of one call of a strategy or a probe.
type callResult struct {
	done     bool
	lastUsed time.Time

	// Of a strategy:
	key string // see questionKey
	op  *api.Op
	err error

	// Of a probe:
	sample *api.Sample
}

// maxConcurrentCalls is how many questions are asked at the same time.
const maxConcurrentCalls = 8

func newBackgroundCalls(ctx context.Context, run background, s rollout.Strategy, a Asker) *backgroundCalls {
	return &backgroundCalls{
		ctx: ctx, run: run, strategy: s, asker: a, ops: map[string]*callResult{},
		samples: map[string]*callResult{}, semaphore: make(chan struct{}, maxConcurrentCalls),
	}
}

// world returns the World that rollouts ask.
func (calls *backgroundCalls) world() rollout.World {
	w := rollout.World{Strategy: calls}
	if calls.asker != nil {
		w.Prober = calls
		w.IsObserved = func(string) bool { return true }
	}
	return w
}

// questionKey identifies a question to a strategy. A journal only grows, and its committed ops never change. But the
// end of the last op is only committed together with the next op, so until then each pass evaluates it again, and may
// get another result, such as other slots. So the key has the journal's length and the last op's result.
func questionKey(q rollout.Question) string {
	last := q.Journal[len(q.Journal)-1] // there is always the op "begin"
	// The op's times are left out, as its end differs in each pass.
	lastHash := spec.Hash(&api.Op{
		Kind: last.Kind, Ok: last.Ok, Reason: last.Reason, Failed: last.Failed, Slots: last.Slots,
		Removed: last.Removed, Replicas: last.Replicas, Nodes: last.Nodes, Places: last.Places,
	})
	hasRequests := slices.ContainsFunc(last.Samples, func(s *api.Sample) bool { return s.Requests+s.OldRequests > 0 })
	// The time tells rollouts with the same id apart, as after a service was removed and declared again.
	return fmt.Sprint(q.Rollout.CreatedAt.AsTime().UnixNano(), q.Rollout.BundleHash,
		q.Rollout.Generation, len(q.Journal), lastHash, hasRequests)
}

// Next implements rollout.Strategy. It returns rollout.ErrPending until the result is there.
func (calls *backgroundCalls) Next(q rollout.Question) (*api.Op, error) {
	key := questionKey(q)
	calls.mu.Lock()
	defer calls.mu.Unlock()
	if cached := calls.ops[q.Rollout.Id]; cached != nil && cached.key == key {
		cached.lastUsed = time.Now()
		if !cached.done {
			return nil, rollout.ErrPending
		}
		return cached.op, cached.err
	}
	result := &callResult{key: key, lastUsed: time.Now()}
	pruneResults(calls.ops)
	calls.ops[q.Rollout.Id] = result
	calls.start(q.Rollout.ServiceId, result, func() retryPolicy {
		op, err := calls.strategy.Next(q)
		calls.mu.Lock()
		defer calls.mu.Unlock()
		result.op, result.err = op, err
		switch {
		case errors.Is(err, rollout.ErrUnasked):
			return retryForever
		case errors.Is(err, rollout.ErrUnavailable):
			return retryLimited
		}
		return noRetry
	})
	return nil, rollout.ErrPending
}

// Probe implements rollout.Prober. It returns nil until the sample is there.
func (calls *backgroundCalls) Probe(key string, ask rollout.ProbeOf) *api.Sample {
	calls.mu.Lock()
	defer calls.mu.Unlock()
	if cached := calls.samples[key]; cached != nil {
		cached.lastUsed = time.Now()
		return cached.sample // nil until the probe has returned
	}
	result := &callResult{lastUsed: time.Now()}
	pruneResults(calls.samples)
	calls.samples[key] = result
	calls.start(ask.Service, result, func() retryPolicy {
		sample := calls.asker.Ask(calls.ctx, ask)
		calls.mu.Lock()
		defer calls.mu.Unlock()
		if calls.ctx.Err() == nil { // else the sample only failed because the loop ends
			result.sample = sample
		}
		return noRetry
	})
	return nil
}

// retryPolicy is whether a question is asked again.
type retryPolicy int

const (
	noRetry      retryPolicy = iota
	retryLimited             // maxTries in all: the question itself may be what kills its process
	retryForever             // the engine couldn't ask, which is temporary
)

// The pause between two tries doubles each time.
const (
	maxTries   = 7
	firstPause = 100 * time.Millisecond
	maxPause   = 10 * time.Second
)

// start runs do in the background until it needs no further try, and then reports new results for
// the service.
func (calls *backgroundCalls) start(service string, result *callResult, do func() retryPolicy) {
	calls.run.Go(func() {
		pause := firstPause
		for try := 1; ; try++ {
			select {
			case calls.semaphore <- struct{}{}:
			case <-calls.ctx.Done():
				return
			}
			retry := do()
			<-calls.semaphore
			if retry == noRetry || (retry == retryLimited && try >= maxTries) {
				break
			}
			if !wake.Sleep(calls.ctx, pause) {
				return
			}
			pause = min(2*pause, maxPause)
		}
		calls.mu.Lock()
		result.done = true
		calls.mu.Unlock()
		calls.run.Post(func() { calls.answered = append(calls.answered, service) })
	})
}

// takeAnswered returns the services that have new results.
func (calls *backgroundCalls) takeAnswered() []string {
	all := calls.answered
	calls.answered = nil
	return all
}

// resultLifetime is after how long without use a result is dropped.
const resultLifetime = 10 * time.Minute

// pruneResults drops unused results before another one is added. As it reads all of them, it only does so when their
// number reaches a multiple of 256.
func pruneResults(results map[string]*callResult) {
	if (len(results)+1)%256 != 0 {
		return
	}
	maps.DeleteFunc(results, func(_ string, r *callResult) bool {
		return r.done && time.Since(r.lastUsed) > resultLifetime
	})
}
