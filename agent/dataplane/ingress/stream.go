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
	unread   stallTimer              // enforces Limits.Unread during each write

	mu    sync.Mutex
	ended bool // the handler returns, after which net/http's ResponseWriter panics

	informing sync.Mutex
	isFinal   bool // the final response is due, so informational ones are dropped
}

// past is a deadline that has effect at once.
var past = time.Unix(1, 0)

func newStream(w http.ResponseWriter, l *Limits, cancel context.CancelCauseFunc) *stream {
	s := &stream{ResponseWriter: w, limits: l, cancel: cancel}
	s.unread.onTimeout = func() { _ = http.NewResponseController(w).SetWriteDeadline(past) } // resets the stream
	return s
}

// inform forwards an informational response. A transport calls it from its own goroutine.
func (s *stream) inform(status int, fields textproto.MIMEHeader) error {
	s.informing.Lock()
	defer s.informing.Unlock()
	if s.isFinal {
		return nil
	}
	// net/http sends all responses from one map, so the final response's fields are put back afterward.
	h := s.Header()
	final := maps.Clone(h)
	maps.Copy(h, fields)
	revealFields(h)
	keepForwarded(h, inResponse)
	s.WriteHeader(status)
	clear(h)
	maps.Copy(h, final)
	return nil
}

// stopInforming must be called before the final response: a transport that has failed may still call inform.
func (s *stream) stopInforming() {
	s.informing.Lock()
	defer s.informing.Unlock()
	s.isFinal = true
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
	var sent int64
	for {
		// The next read may take long. Only with a known length does the head wait for the first part, and the last
		// part for the end of the stream, which saves small responses a write.
		isMidway := 0 < sent && sent < length
		if length < 0 || isMidway {
			if err := s.flush(); err != nil {
				return err
			}
		}
		n, err := body.Read(b[:])
		sent += int64(n)
		if n > 0 {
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
	return &streamBody{ReadCloser: body, timeout: s.limits.Body, pause: stallTimer{onTimeout: late}}
}

type streamBody struct {
	io.ReadCloser
	timeout time.Duration
	pause   stallTimer
}

func (b *streamBody) Read(p []byte) (int, error) {
	b.pause.begin(b.timeout)
	defer b.pause.end()
	return b.ReadCloser.Read(p)
}
