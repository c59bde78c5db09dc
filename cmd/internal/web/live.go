package web

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/web/tree"
)

// live sends the changes of a page, and the lines of its log, as server-sent events
// (https://html.spec.whatwg.org/multipage/server-sent-events.html):
//
//	patch    a list of tree.Patch
//	lines    a list of logLine
//	problem  why what is shown may be old; empty: it is current again
func (s *session) live(w http.ResponseWriter, r *http.Request) {
	address, err := url.Parse(r.URL.Query().Get("page"))
	if err != nil {
		http.Error(w, "the address of the page is invalid", http.StatusBadRequest)
		return
	}
	v, err := s.viewOf(address)
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	defer s.watcher.addViewer()()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	w.Header().Set("Content-Type", "text/event-stream")
	events := make(chan event, 16)
	send := func(name string, data any) bool {
		select {
		case events <- event{name, data}:
			return true
		case <-ctx.Done():
			return false
		}
	}
	var sources sync.WaitGroup
	defer sources.Wait()
	defer cancel()               // runs before the wait, which would otherwise not end after a failed write
	shown := make(chan struct{}) // closed once the page has a place for lines
	start := func(source func()) {
		sources.Go(func() {
			if err := guarded(func() error { source(); return nil }); err != nil {
				send("problem", err.Error())
			}
		})
	}
	start(func() { s.follow(ctx, v.show, address, shown, send) })
	if request := logsOf(address); request != nil {
		start(func() {
			select {
			case <-shown:
				s.lines(ctx, request, send)
			case <-ctx.Done():
			}
		})
	}
	writeEvents(ctx, w, events)
}

// keepAliveInterval is the time between two empty comments in a stream. A write reveals that the browser is gone.
const keepAliveInterval = 20 * time.Second

// writeEvents sends events to a browser until ctx ends or a write fails. A burst of events is flushed once.
func writeEvents(ctx context.Context, w http.ResponseWriter, events <-chan event) {
	alive := time.NewTicker(keepAliveInterval)
	defer alive.Stop()
	out := http.NewResponseController(w)
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-alive.C:
			_, err = fmt.Fprint(w, ":\n\n")
		case e := <-events:
			err = e.write(w)
		}
		if err == nil && len(events) == 0 {
			err = out.Flush()
		}
		if err != nil {
			return
		}
	}
}

type event struct {
	name string
	data any
}

func (e event) write(w http.ResponseWriter) error {
	b, err := json.Marshal(e.data)
	if err == nil {
		_, err = fmt.Fprintf(w, "event: %s\ndata: %s\n\n", e.name, b)
	}
	return err
}

// follow sends the changes of a view until ctx ends. The first patch is the whole of it, as the cluster may have
// changed since the page was sent; then it closes shown.
func (s *session) follow(
	ctx context.Context, show content, address *url.URL, shown chan<- struct{}, send func(string, any) bool,
) {
	ctx, cancel := context.WithCancel(context.WithValue(ctx, liveKey{}, true))
	banner := banner{watcher: s.watcher, send: send}
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel()
	// A frame may hang for as long as the cluster does, so the banner that says so has a goroutine of its own.
	work.Go(func() {
		for cs := s.watcher.next(ctx, nil); cs != nil; cs = s.watcher.next(ctx, cs) {
			banner.update()
		}
	})
	var cs *clusterState
	var last *tree.Element
	for {
		cs = s.watcher.next(ctx, cs)
		if cs == nil {
			return
		}
		if cs.info == nil { // it has never answered
			continue
		}
		now, err := show.frame(ctx, cs)
		if ctx.Err() != nil {
			return
		}
		banner.setViewError(err)
		if err != nil || now == nil {
			continue
		}
		patches := []tree.Patch{{Op: "set", ID: now.ID, HTML: now.Render()}}
		if last != nil {
			patches = tree.Diff(last, now)
		}
		for i := range patches {
			patches[i].HTML = s.sign(patches[i].HTML, address)
		}
		if len(patches) > 0 && !send("patch", patches) {
			return
		}
		if last == nil {
			close(shown)
		}
		last = now
	}
}

type liveKey struct{}

// isLive reports whether a frame is for a page that the browser has already loaded.
func isLive(ctx context.Context) bool { return ctx.Value(liveKey{}) != nil }

// banner sends the problem of a page whenever it changes: that of the cluster, or else that of the view.
type banner struct {
	watcher *watcher
	send    func(string, any) bool

	mu           sync.Mutex
	ofView, sent string
}

// setViewError records the result of the newest frame.
func (b *banner) setViewError(err error) {
	b.mu.Lock()
	b.ofView = ""
	if err != nil {
		b.ofView = clients.Explain(err)
	}
	b.mu.Unlock()
	b.update()
}

func (b *banner) update() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if text := cmp.Or(b.watcher.newest().warning(), b.ofView); text != b.sent {
		b.sent = text
		b.send("problem", text)
	}
}
