package loop

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/state"
	"orch/internal/wake"
)

// Run is one run of a loop. Go and Post may be called from any goroutine, the other methods only from the loop's own.
type Run struct {
	driver   Driver
	name     string
	watcher  Watcher // nil: the loop doesn't watch
	concerns func(state.Change) bool
	work     sync.WaitGroup
	news     wake.Signal // something was posted

	mu     sync.Mutex
	posted []func()
}

// Watch makes later changes of rows with the same types as these end a Wait; without arguments, any change does.
// A loop calls it once, before it first reads the state, so that it misses no change.
func (r *Run) Watch(rows ...proto.Message) {
	var types []reflect.Type
	for _, row := range rows {
		types = append(types, reflect.TypeOf(row))
	}
	r.watcher = r.driver.Watch()
	r.concerns = func(c state.Change) bool {
		return types == nil || slices.ContainsFunc(c.Deltas, func(d state.Delta) bool {
			return slices.Contains(types, reflect.TypeOf(d.After)) || slices.Contains(types, reflect.TypeOf(d.Before))
		})
	}
}

// Go runs work in the background. It must return when the loop's context ends: the run isn't over before that.
func (r *Run) Go(work func()) { r.work.Go(work) }

// Post ends a Wait, which first calls do on the loop's goroutine. So background work can hand over its result, and the
// loop's variables need no lock. Once the loop's context has ended, do isn't called.
func (r *Run) Post(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.posted = append(r.posted, do)
	r.news.Set()
}

// Wait says what a loop waits for, besides the changes that it watches and calls of Post.
type Wait struct {
	Until time.Time       // zero: no time limit
	Or    <-chan struct{} // ends the wait when it has a value
	// Rest is how long the wait lasts at least, so that a busy cluster is handled in a few large passes.
	Rest time.Duration
}

// News is what has happened during a wait.
type News struct {
	Changes []state.Change // the watched ones, oldest first
	Missed  bool           // Changes is incomplete: the loop must look at everything
	Expired bool           // nothing happened before Wait.Until; never set if that had passed before the wait
}

// Wait returns when the loop may have something to do. It returns false if ctx has ended.
func (r *Run) Wait(ctx context.Context, w Wait) (n News, ok bool) {
	// The wait ends once something has woken it and the rest is over. A channel that is nil never fires.
	var until, rest <-chan time.Time
	var changed <-chan struct{}
	woken := false
	if !w.Until.IsZero() {
		if left := time.Until(w.Until); left > 0 {
			until = time.After(left)
		} else {
			woken = true
		}
	}
	if w.Rest > 0 {
		rest = time.After(w.Rest)
	}
	if r.watcher != nil {
		changed = r.watcher.Wake()
	}
	for ctx.Err() == nil && (!woken || rest != nil) {
		select {
		case <-ctx.Done():
		case <-rest:
			rest = nil
		case <-until:
			n.Expired = !woken
			woken = true
		case <-w.Or:
			woken = true
			w.Or = nil // once is enough; a closed channel would keep firing during the rest
		case <-r.news.C():
			if r.callPosted(ctx) {
				woken = true
			}
		case <-changed: // also during the rest: the changes of a large deploy would overflow the watcher
			if r.take(&n) {
				woken = true
			}
		}
	}
	// A select takes only one of the channels that are ready, so the others are collected here.
	r.callPosted(ctx)
	r.take(&n)
	return n, ctx.Err() == nil
}

// Sleep waits for d, whatever happens meanwhile, and calls what is posted. It returns false if ctx has ended. The
// watched changes of that time are dropped.
func (r *Run) Sleep(ctx context.Context, d time.Duration) bool {
	_, ok := r.Wait(ctx, Wait{Until: time.Now(), Rest: d})
	return ok
}

// take adds the watcher's changes to n, and reports whether n has any.
func (r *Run) take(n *News) bool {
	if r.watcher == nil {
		return false
	}
	changes, missed := r.watcher.Take()
	for _, c := range changes {
		if r.concerns(c) {
			n.Changes = append(n.Changes, c)
		}
	}
	n.Missed = n.Missed || missed
	return n.Missed || len(n.Changes) > 0
}

// callPosted calls the functions that were posted, and reports whether there were any.
func (r *Run) callPosted(ctx context.Context) bool {
	r.mu.Lock()
	posted := r.posted
	r.posted = nil
	r.mu.Unlock()
	for _, do := range posted {
		if ctx.Err() == nil {
			do()
		}
	}
	return len(posted) > 0
}

func (r *Run) end() {
	r.work.Wait()
	if r.watcher != nil {
		r.watcher.Stop()
	}
}
