package ingress

import (
	"context"
	"io"
	"maps"
	"net/http"
	"net/textproto"
	"sync"
	"sync/atomic"
	"time"
)

// stream is the response to an HTTP/2 client. A client may stop in the middle of a request or a response while its
// connection is fine, and would hold a task for that time. So both have limits, as connections have with HTTP/1.
type stream struct {
	http.ResponseWriter
	limits   *Limits
	cancel   context.CancelCauseFunc // of the request
	answered atomic.Bool             // the response has started
	unread   pause

	mu    sync.Mutex
	ended bool // the handler returns, after which net/http's ResponseWriter panics

	informing sync.Mutex
	informed  bool // informational responses come too late
}

// past is a deadline that has effect at once.
var past = time.Unix(1, 0)

func newStream(w http.ResponseWriter, l *Limits, cancel context.CancelCauseFunc) *stream {
	s := &stream{ResponseWriter: w, limits: l, cancel: cancel}
	s.unread.late = func() { _ = http.NewResponseController(w).SetWriteDeadline(past) } // resets the stream
	return s
}

// inform forwards an informational response. A transport calls it from its own goroutine.
func (s *stream) inform(status int, fields textproto.MIMEHeader) error {
	s.informing.Lock()
	defer s.informing.Unlock()
	if s.informed {
		return nil
	}
	h := s.Header()
	final := maps.Clone(h)
	maps.Copy(h, fields)
	revealFields(h)
	keepForwarded(h, true)
	s.WriteHeader(status)
	clear(h)
	maps.Copy(h, final)
	return nil
}

// stopInforming must be called before the final response: a transport that has failed may still call inform.
func (s *stream) stopInforming() {
	s.informing.Lock()
	defer s.informing.Unlock()
	s.informed = true
}

// WriteHeader implements http.ResponseWriter.
func (s *stream) WriteHeader(status int) {
	s.answered.Store(status >= http.StatusOK)
	s.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (s *stream) Write(b []byte) (int, error) {
	s.unread.begin(s.limits.Unread)
	defer s.unread.end()
	return s.ResponseWriter.Write(b)
}

// copy sends a response's body, whose length is negative if it is unknown. No part of it waits for the next one.
func (s *stream) copy(body io.Reader, length int64) error {
	b := chunks.Get().(*[chunk]byte)
	defer chunks.Put(b)
	for sent := int64(0); ; {
		if length < 0 || 0 < sent && sent < length {
			if err := s.flush(); err != nil {
				return err
			}
		}
		n, err := body.Read(b[:])
		if sent += int64(n); n > 0 {
			if _, err := s.Write(b[:n]); err != nil {
				return err
			}
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			_ = s.flush() // the client gets what has arrived
			return err
		}
	}
}

func (s *stream) flush() error {
	s.unread.begin(s.limits.Unread)
	defer s.unread.end()
	return http.NewResponseController(s.ResponseWriter).Flush()
}

// abort ends the request, and what waits for the rest of its body: net/http's transport would wait for that.
func (s *stream) abort(why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cancel(why)
	if !s.ended {
		_ = http.NewResponseController(s.ResponseWriter).SetReadDeadline(past)
	}
}

// end must be called before the handler returns, as the body may be read for longer.
func (s *stream) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
}

// upload returns the request's body with a limit on the client's pauses, which no longer applies once the response has
// started.
func (s *stream) upload(body io.ReadCloser) io.ReadCloser {
	late := func() {
		if !s.answered.Load() {
			s.abort(errSlow)
		}
	}
	return &streamBody{ReadCloser: body, within: s.limits.Body, pause: pause{late: late}}
}

type streamBody struct {
	io.ReadCloser
	within time.Duration
	pause  pause
}

func (b *streamBody) Read(p []byte) (int, error) {
	b.pause.begin(b.within)
	defer b.pause.end()
	return b.ReadCloser.Read(p)
}

// pause limits the time until something happens.
type pause struct {
	late func() // called once the time is over, but not after end

	mu      sync.Mutex
	timer   *time.Timer
	waiting bool
	closed  bool // begin has no effect any more
}

func (p *pause) begin(within time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	p.waiting = true
	if p.timer == nil {
		p.timer = time.AfterFunc(within, p.over)
	} else {
		p.timer.Reset(within)
	}
}

func (p *pause) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = false
	if p.timer != nil {
		p.timer.Stop()
	}
}

// close ends the pause for good.
func (p *pause) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.end()
}

func (p *pause) over() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting {
		p.late()
	}
}
