package store

import (
	"sync"

	"orch/engine/state"
	"orch/internal/wake"
)

// maxPending is the number of deltas that wait for a slow watcher. After that, the watcher must
// look at everything.
const maxPending = 200_000

// Watcher collects changes of the state until Take.
type Watcher struct {
	news wake.Signal
	of   *watchers

	mu      sync.Mutex
	pending []state.Change
	count   int  // of the deltas in pending
	all     bool // see Take
}

type watchers struct {
	mu  sync.Mutex
	set map[*Watcher]bool
}

// Watch returns a Watcher that collects all later changes. The caller must stop it.
func (ws *watchers) Watch() *Watcher {
	w := &Watcher{of: ws}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.set == nil {
		ws.set = map[*Watcher]bool{}
	}
	ws.set[w] = true
	return w
}

// Wake returns a channel that has a value when Take has something.
func (w *Watcher) Wake() <-chan struct{} { return w.news.C() }

// Stop stops collecting changes.
func (w *Watcher) Stop() {
	w.of.mu.Lock()
	defer w.of.mu.Unlock()
	delete(w.of.set, w)
}

// Take returns the changes since the last call, oldest first. all reports that there were too many,
// or that the state was restored: the caller must look at everything.
func (w *Watcher) Take() (changes []state.Change, all bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	changes, all = w.pending, w.all
	w.pending, w.count = nil, 0
	w.all = false
	return changes, all
}

func (ws *watchers) notify(c state.Change) {
	ws.each(func(w *Watcher) {
		if w.all { // it has to look at everything anyway
			return
		}
		w.pending = append(w.pending, c)
		w.count += len(c.Deltas)
		if w.count > maxPending {
			w.dropChanges()
		}
	})
}

func (ws *watchers) notifyAll() {
	ws.each((*Watcher).dropChanges)
}

// dropChanges makes the next Take tell its caller to look at everything. w.mu must be held.
func (w *Watcher) dropChanges() {
	w.pending, w.count = nil, 0
	w.all = true
}

// each calls do with each watcher locked, and wakes it.
func (ws *watchers) each(do func(*Watcher)) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for w := range ws.set {
		w.mu.Lock()
		do(w)
		w.mu.Unlock()
		w.news.Set()
	}
}
