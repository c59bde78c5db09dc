package ingress

import (
	"cmp"
	"time"
)

// Limits are the time limits of requests with protocol "http". Zero values have the defaults
// given below.
//
// What a task has sent distinguishes a slow task from a broken one. A task that works on its
// response, as with long polling, sends nothing and then a complete head. So a head that has
// started must be complete soon, while silence may last longer than any long poll. It is up to
// the task's health check to find out whether a silent task is broken: if it fails, the task is
// replaced, and its connections end.
type Limits struct {
	// Handshake is how long a TLS handshake may take: 10 s.
	Handshake time.Duration
	// Idle is how long a connection stays open without a request: 5 minutes.
	Idle time.Duration
	// Request is how long the rest of a request's head may take: 30 s.
	Request time.Duration
	// Hold is how long a request waits for a task to come into rotation: 30 s.
	Hold time.Duration
	// WakeHold replaces Hold for a service with autoscale, also for its tcp connections: 2 minutes.
	WakeHold time.Duration
	// Silence is how long a task may take to start its response: 15 minutes. It doesn't apply
	// to gRPC, which has its own deadlines.
	Silence time.Duration
	// Head is how long the rest of a response's head may take: 10 s.
	Head time.Duration
	// Body is how long a client may pause while a task waits for the rest of its request: 1
	// minute.
	Body time.Duration
	// Unread is how long a client may leave a response unread, which a task would have to keep: 5 minutes.
	Unread time.Duration
	// Copy is how long a task may take for the copy of a request, until its response ends: 30 s. Only so many
	// may be unanswered at a time.
	Copy time.Duration
}

func (l Limits) orDefault() Limits {
	l.Handshake = cmp.Or(l.Handshake, 10*time.Second)
	l.Idle = cmp.Or(l.Idle, idleTimeout)
	l.Request = cmp.Or(l.Request, 30*time.Second)
	l.Hold = cmp.Or(l.Hold, holdTimeout)
	l.WakeHold = cmp.Or(l.WakeHold, maxWakeHold)
	l.Silence = cmp.Or(l.Silence, 15*time.Minute)
	l.Head = cmp.Or(l.Head, 10*time.Second)
	l.Body = cmp.Or(l.Body, time.Minute)
	l.Unread = cmp.Or(l.Unread, 5*time.Minute)
	l.Copy = cmp.Or(l.Copy, 30*time.Second)
	return l
}
