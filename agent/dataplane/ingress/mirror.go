package ingress

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"orch/engine/api"
)

// A version that gets no requests yet can get copies of them. Its responses are read, counted and discarded. A client
// never waits for a copy: one that exceeds the limits below isn't sent, and counts as dropped or too large.

const (
	// maxCopies is how many copies of a port's requests may be unanswered at a time.
	maxCopies = 128
	// maxCopied is the maximum size in bytes of the body of a copied request.
	maxCopied = 256 << 10
	// copyMark is a header field of copies only, so that a task can avoid side effects. A client's is dropped.
	copyMark = "X-Orch-Mirrored"
)

// mirrorShare is the part of a port's requests that is copied. It is immutable.
type mirrorShare struct {
	percent uint64
	methods []string // empty: those that change nothing
}

// mirrorShareOf returns a route's share, or nil if nothing is copied.
func mirrorShareOf(r *api.Route) *mirrorShare {
	if r.MirrorPercent == 0 || !r.Steered {
		return nil
	}
	return &mirrorShare{percent: uint64(r.MirrorPercent), methods: r.MirrorMethods}
}

func (s *mirrorShare) has(method string) bool {
	if len(s.methods) == 0 {
		return isSafeMethod(method)
	}
	return slices.Contains(s.methods, method)
}

// mirror copies the requests of a port. It is safe for concurrent use.
type mirror struct {
	pool *pool // connections to tasks that speak HTTP/1

	turn   atomic.Uint64 // counts the requests that may be copied
	copies atomic.Uint64 // counts those that are
	open   atomic.Int64  // unanswered copies, and those whose request still arrives

	mu     sync.Mutex
	closed bool
	ctx    context.Context // of the copies
	end    context.CancelFunc
	work   sync.WaitGroup
}

func newMirror(idle *pool) *mirror {
	m := &mirror{pool: idle}
	m.ctx, m.end = context.WithCancel(context.Background())
	return m
}

// close ends all copies.
func (m *mirror) close() {
	m.mu.Lock()
	m.closed = true
	m.mu.Unlock()
	m.end()
	m.work.Wait()
}

// duplicate is the copy of a request. A nil duplicate stands for a request that isn't copied: its
// methods do nothing.
type duplicate struct {
	*mirror
	backend *backend
	target  *api.Target // a fresh target of the backend
	// roundTrip sends it, and returns the status of the response and what reads the rest.
	roundTrip func(context.Context, *duplicate) (status int, rest func() error, err error)

	filling sync.Mutex
	body    []byte
	state   copyState
}

// copyState is what has become of a copy. It changes once.
type copyState uint8

const (
	copyFilling copyState = iota // the request's body is still arriving
	copySent
	copyDropped
)

// take returns the copy of a request that a task is about to get, or nil if it isn't copied.
func (m *mirror) take(to *backend, method string) *duplicate {
	s := to.mirrorShare.Load()
	if s == nil || !s.has(method) {
		return nil
	}
	// Of 100 consecutive turns, percent are copied, evenly spread.
	if m.turn.Add(1)*s.percent%100 >= s.percent {
		return nil
	}
	target := to.mirrorTarget(m.copies.Add(1))
	if target == nil {
		return nil
	}
	if m.open.Add(1) > maxCopies {
		m.open.Add(-1)
		to.counters.add(to.mirrorKey(target), time.Now(), func(s *span) { s.dropped++ })
		return nil
	}
	return &duplicate{mirror: m, backend: to, target: target}
}

// write appends to the copy's body. If that becomes too large, the copy is dropped.
func (d *duplicate) write(b []byte) {
	if d == nil {
		return
	}
	d.filling.Lock()
	size := len(d.body) + len(b)
	if d.state == copyFilling && size <= maxCopied {
		d.body = append(d.body, b...)
	}
	d.filling.Unlock()
	d.fits(int64(size))
}

// fits reports whether the copy may have a body of this size. If not, it is dropped.
func (d *duplicate) fits(size int64) bool {
	if size <= maxCopied {
		return true
	}
	if d.finish(copyDropped) {
		d.open.Add(-1)
		d.backend.counters.add(d.backend.mirrorKey(d.target), time.Now(), func(s *span) { s.tooLarge++ })
	}
	return false
}

// finish gives the copy its final state. It returns false if it already has one.
func (d *duplicate) finish(final copyState) bool {
	d.filling.Lock()
	defer d.filling.Unlock()
	if d.state != copyFilling {
		return false
	}
	d.state = final
	return true
}

// exists reports whether the request is copied, as far as is known yet.
func (d *duplicate) exists() bool {
	if d == nil {
		return false
	}
	d.filling.Lock()
	defer d.filling.Unlock()
	return d.state != copyDropped
}

// drop gives up a copy whose request isn't complete.
func (d *duplicate) drop() {
	if d != nil && d.finish(copyDropped) {
		d.open.Add(-1)
	}
}

// send sends the copy in the background.
func (d *duplicate) send() {
	if d == nil || !d.finish(copySent) {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		d.open.Add(-1)
		return
	}
	d.work.Go(func() {
		defer d.open.Add(-1)
		d.exchange()
	})
}

// exchange sends the copy, counts the outcome, and reads the response to its end.
func (d *duplicate) exchange() {
	ctx, cancel := context.WithTimeout(d.ctx, d.backend.limits.Copy)
	defer cancel()
	start := time.Now()
	status, rest, err := d.roundTrip(ctx, d)
	if d.ctx.Err() != nil {
		return // the port was closed
	}
	now := time.Now()
	key := d.backend.mirrorKey(d.target)
	counters := d.backend.counters
	counters.count(key, now, now.Sub(start), err != nil || status >= http.StatusInternalServerError)
	if err != nil {
		return
	}
	if err := rest(); err != nil && ctx.Err() == nil { // a response that outlasts Limits.Copy is no failure
		counters.countIncomplete(key, time.Now())
	}
}

// mirrorTarget returns the task for the nth copy, or nil if none of the new version is ready.
func (b *backend) mirrorTarget(n uint64) *api.Target {
	b.mu.Lock()
	defer b.mu.Unlock()
	fresh := make([]*api.Target, 0, len(b.targets))
	for _, t := range b.targets {
		if t.Fresh {
			fresh = append(fresh, t)
		}
	}
	if len(fresh) == 0 {
		return nil
	}
	return fresh[n%uint64(len(fresh))]
}
