package image

import "sync"

// watchers are the callers that wait for images. A task often waits for a load that a prefetch has begun.
type watchers struct {
	mu  sync.Mutex
	all map[*watcher]bool
}

type watcher struct {
	id, name string
	progress func(string)
}

// Watch passes the progress of every load of an image to progress until stop is called, as a text for people that
// calls the image name. progress must not block.
func (l *Loader) Watch(id, name string, progress func(string)) (stop func()) {
	w := &l.watchers
	added := &watcher{id, name, progress}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.all == nil {
		w.all = map[*watcher]bool{}
	}
	w.all[added] = true
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.all, added)
	}
}

func (w *watchers) report(id, detail string) {
	if detail != "" {
		detail = ": " + detail
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for one := range w.all {
		if one.id == id {
			one.progress("loading " + one.name + detail)
		}
	}
}
