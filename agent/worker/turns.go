package worker

import (
	"context"
	"runtime"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// Starting or removing a container takes CPU time. If Docker does many at once, nearly all are as late as the last one,
// and its other calls time out.

const (
	turnsPerCore = 2
	// usualTurn is how long a call keeps others waiting. One that takes longer may hang, as on a volume, and then needs
	// no CPU time. So another call may begin.
	usualTurn = 3 * time.Second
	// longestTurn replaces usualTurn once twice the usual number of calls are in progress. It is then more likely that
	// the runtime is slow, and further calls would make it slower.
	longestTurn = time.Minute
)

// turns bounds the calls of one kind that are in progress. A call needs a place in both semaphores.
type turns struct {
	usual chan struct{} // held for at most usualTurn
	all   chan struct{} // twice as large, and held for at most longestTurn
}

func newTurns() turns {
	n := turnsPerCore * max(runtime.NumCPU(), 2)
	return turns{make(chan struct{}, n), make(chan struct{}, 2*n)}
}

// take waits for a turn, which the caller must end. If ctx ends first, it returns its error.
func (t turns) take(ctx context.Context) (end func(), err error) {
	endAll, err := acquire(ctx, t.all, longestTurn)
	if err != nil {
		return nil, err
	}
	endUsual, err := acquire(ctx, t.usual, usualTurn)
	if err != nil {
		endAll()
		return nil, err
	}
	return func() { endUsual(); endAll() }, nil
}

// acquire takes a semaphore until release is called, but at most for limit.
func acquire(ctx context.Context, semaphore chan struct{}, limit time.Duration) (release func(), err error) {
	select {
	case semaphore <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	once := sync.OnceFunc(func() { <-semaphore })
	timer := time.AfterFunc(limit, once)
	return func() { timer.Stop(); once() }, nil
}

// awaitTurn waits until the task may be started. During a long wait it counts as not prepared, so that no timeout of a
// rollout runs.
func (a *actor) awaitTurn(ctx context.Context) (end func(), err error) {
	reported := make(chan struct{})
	report := time.AfterFunc(usualTurn, func() {
		defer close(reported)
		a.update(func(s *api.TaskStatus) { s.PreparedAt, s.Message = nil, "its node is busy starting other tasks" })
	})
	end, err = a.runtime.(*timed).starts.take(ctx)
	if !report.Stop() {
		<-reported // or that report could overwrite the following one
		a.update(func(s *api.TaskStatus) { s.PreparedAt, s.Message = timestamppb.Now(), "" })
	}
	return end, err
}
