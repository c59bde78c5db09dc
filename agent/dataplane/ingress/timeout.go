package ingress

import (
	"io"
	"time"
)

// taskTimedBody limits how long a task may take to accept the next part of an HTTP/2 request's body, and after the last
// one to start its response. The time that the client takes doesn't count.
type taskTimedBody struct {
	io.ReadCloser
	responseTimer *stallTimer
	timeout       time.Duration
}

func (b *taskTimedBody) Read(p []byte) (int, error) {
	b.responseTimer.end()
	defer b.responseTimer.begin(b.timeout)
	return b.ReadCloser.Read(p)
}

// translatedLimits returns the time limits of a request from the translator. The HTTP/2 side enforces a rule's timeout,
// so they must not be shorter.
func (b *backend) translatedLimits() Limits {
	l := b.limits
	l.Silence = max(l.Silence, time.Duration(b.timeout.Load()))
	return l
}
