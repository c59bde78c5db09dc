package worker

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/agent/task"
	"orch/engine/api"
)

// timed is a Runtime that sums up how long the calls of a task's life cycle take, and bounds the costly ones.
type timed struct {
	Runtime
	starts, removals turns

	mu    sync.Mutex
	calls map[string]*api.RuntimeCalls
}

// RuntimeCalls returns how long the runtimes have taken since this worker was created.
func (w *Worker) RuntimeCalls() (all []*api.RuntimeCalls) {
	for _, wrapped := range w.runtimes {
		r := wrapped.(*timed)
		r.mu.Lock()
		for _, c := range r.calls {
			all = append(all, proto.CloneOf(c))
		}
		r.mu.Unlock()
	}
	return all
}

func (r *timed) count(call string, start time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.calls[call] == nil {
		r.calls[call] = &api.RuntimeCalls{Runtime: r.Name(), Call: call}
	}
	r.calls[call].Count++
	r.calls[call].Seconds += time.Since(start).Seconds()
}

// Prepare implements Runtime.
func (r *timed) Prepare(ctx context.Context, t *task.Task, progress func(string)) error {
	defer r.count("prepare", time.Now())
	return r.Runtime.Prepare(ctx, t, progress)
}

// Start implements Runtime.
func (r *timed) Start(ctx context.Context, t *task.Task) (task.Observed, error) {
	defer r.count("start", time.Now())
	return r.Runtime.Start(ctx, t)
}

// Inspect implements Runtime.
func (r *timed) Inspect(ctx context.Context, id string) (task.Observed, error) {
	defer r.count("inspect", time.Now())
	return r.Runtime.Inspect(ctx, id)
}

// Stop implements Runtime.
func (r *timed) Stop(ctx context.Context, t *task.Task) error {
	defer r.count("stop", time.Now())
	return r.Runtime.Stop(ctx, t)
}

// Remove implements Runtime.
func (r *timed) Remove(ctx context.Context, id string) error {
	end, err := r.removals.take(ctx)
	if err != nil {
		return err
	}
	defer end()
	defer r.count("remove", time.Now())
	return r.Runtime.Remove(ctx, id)
}
