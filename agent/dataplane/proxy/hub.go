package proxy

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"orch/engine/api"
	"orch/internal/wake"
)

// maxRecords is how many log records are kept until an agent reads them; the oldest are dropped.
const maxRecords = 200

// hub sends events to the agents that watch the process, including its log, of which it is the
// handler. The zero value is ready; it is safe for concurrent use.
type hub struct {
	// Set before it is watched:
	closed  func() []*api.ClosedPort
	awaited func() []string

	mu       sync.Mutex
	watchers map[*watcher]bool
	waiting  []*api.LogRecord // while nobody watches
}

type watcher struct {
	news    wake.Signal
	pending // guarded by hub.mu
}

// pending is what a watcher hasn't been sent yet.
type pending struct {
	isEnded bool // a connection to a task out of rotation may have ended
	closed  bool // the closed ports may have changed
	awaited bool // likewise, the services that have to wake
	records []*api.LogRecord
	moved   map[string]string
}

// watch sends events until ctx ends or send fails.
func (h *hub) watch(ctx context.Context, send func(*api.CarrierEvent) error) error {
	w := &watcher{pending: pending{closed: true, awaited: true}} // the first event has the current state
	h.mu.Lock()
	if h.watchers == nil {
		h.watchers = map[*watcher]bool{}
	}
	h.watchers[w] = true
	w.records, h.waiting = h.waiting, nil
	h.mu.Unlock()
	defer func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.watchers, w)
	}()
	for {
		if e := h.takeEvent(w); e != nil {
			if err := send(e); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.news.C():
		}
	}
}

// takeEvent returns what a watcher has to be sent, or nil if there is nothing.
func (h *hub) takeEvent(w *watcher) *api.CarrierEvent {
	h.mu.Lock()
	p := w.pending
	w.pending = pending{}
	h.mu.Unlock() // before the ingress is called, which notifies the hub while it holds its own locks
	hasChanges := p.isEnded || p.closed || p.awaited
	if !hasChanges && len(p.records) == 0 && len(p.moved) == 0 {
		return nil
	}
	e := &api.CarrierEvent{Ended: p.isEnded, Records: p.records, Moved: p.moved}
	if p.closed {
		e.Closed = &api.ClosedPorts{Ports: h.closed()}
	}
	if p.awaited {
		e.Wake = &api.Wake{Services: h.awaited()}
	}
	return e
}

// portsChanged notifies watchers that the closed ports may have changed.
func (h *hub) portsChanged() { h.notify(func(w *watcher) { w.closed = true }) }

// awaitedChanged notifies watchers that the services which have to wake may have changed.
func (h *hub) awaitedChanged() { h.notify(func(w *watcher) { w.awaited = true }) }

// ended notifies watchers that a connection to a task out of rotation may have ended.
func (h *hub) ended() { h.notify(func(w *watcher) { w.isEnded = true }) }

// moved notifies watchers of the new address of a node's engine. If no agent watches, the address is dropped: the
// engine repeats it for as long as this node isn't up.
func (h *hub) moved(node, address string) {
	h.notify(func(w *watcher) {
		if w.moved == nil {
			w.moved = map[string]string{}
		}
		w.moved[node] = address
	})
}

func (h *hub) notify(note func(*watcher)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for w := range h.watchers {
		note(w)
		w.news.Set()
	}
}

// Enabled implements slog.Handler.
func (h *hub) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }

// Handle implements slog.Handler.
func (h *hub) Handle(_ context.Context, r slog.Record) error { return h.handle(r, nil) }

func (h *hub) handle(r slog.Record, before []string) error {
	record := &api.LogRecord{Level: int32(r.Level), Message: r.Message, Attributes: slices.Clone(before)}
	r.Attrs(func(a slog.Attr) bool {
		record.Attributes = append(record.Attributes, a.Key, fmt.Sprint(a.Value))
		return true
	})
	keep := func(all []*api.LogRecord) []*api.LogRecord {
		if len(all) >= maxRecords {
			all = all[1:]
		}
		return append(all, record)
	}
	h.mu.Lock()
	if len(h.watchers) == 0 {
		h.waiting = keep(h.waiting)
	}
	h.mu.Unlock()
	h.notify(func(w *watcher) { w.records = keep(w.records) })
	return nil
}

// WithAttrs implements slog.Handler.
func (h *hub) WithAttrs(all []slog.Attr) slog.Handler {
	return (&hubWithAttrs{hub: h}).WithAttrs(all)
}

// WithGroup implements slog.Handler; groups are ignored.
func (h *hub) WithGroup(string) slog.Handler { return h }

// hubWithAttrs is a hub whose log records have attributes.
type hubWithAttrs struct {
	*hub
	attributes []string
}

// Handle implements slog.Handler.
func (d *hubWithAttrs) Handle(_ context.Context, r slog.Record) error {
	return d.handle(r, d.attributes)
}

// WithAttrs implements slog.Handler.
func (d *hubWithAttrs) WithAttrs(all []slog.Attr) slog.Handler {
	with := &hubWithAttrs{hub: d.hub, attributes: slices.Clone(d.attributes)}
	for _, a := range all {
		with.attributes = append(with.attributes, a.Key, fmt.Sprint(a.Value))
	}
	return with
}

// WithGroup implements slog.Handler; groups are ignored.
func (d *hubWithAttrs) WithGroup(string) slog.Handler { return d }
