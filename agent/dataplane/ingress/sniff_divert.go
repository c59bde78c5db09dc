package ingress

import (
	"context"
	"net"
	"time"
)

// A client may keep its tcp connection for as long as it likes. If it speaks HTTP, the connection moves to another task
// between two requests, once its own task is draining. It stays open if that task stops first, because many clients
// only notice a closed connection when their next request fails.

// Diverts implements pump.Tap.
func (s *sniffer) Diverts(data []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.canMove() && (len(data) == 0 || isRequestLine(data))
}

// canMove reports whether the connection's task is draining, and is known to owe the client nothing; s.mu is held.
func (s *sniffer) canMove() bool {
	t := &s.transfer
	isBetweenRequests := t.stage == transferEnded && s.stage == awaitsRequest
	return t.drain == leavesDrain && isBetweenRequests && !t.mustStay
}

// Divert implements pump.Tap.
func (s *sniffer) Divert(client net.Conn, read []byte) {
	old := s.call
	old.work.Add(1)
	if len(read) > 0 {
		old.moveOn(client, read)
		return
	}
	go func() {
		if request := awaitRequest(old.ctx, client); len(request) > 0 {
			old.moveOn(client, request)
			return
		}
		client.Close()
		old.work.Done()
	}()
}

// awaitRequest returns the next read from a client whose task has stopped, or nothing if it stays idle.
func awaitRequest(ctx context.Context, client net.Conn) []byte {
	defer context.AfterFunc(ctx, func() { client.Close() })()
	_ = client.SetReadDeadline(time.Now().Add(idleTimeout)) // these only fail if it is closed
	defer func() { _ = client.SetReadDeadline(time.Time{}) }()
	request := make([]byte, smallChunk)
	n, _ := client.Read(request)
	return request[:n]
}

// moveOn serves the client of a call with another task, starting with a request. The caller has added that to work.
func (c *tcpCall) moveOn(client net.Conn, request []byte) {
	next := &tcpCall{
		ctx: c.ctx, backend: c.backend, work: c.work, from: c.from, start: time.Now(),
		visit: c.backend.meter.Load().arrive(),
	}
	next.sniffer = &sniffer{call: next}
	next.serveAfter(client, request)
}

// IdleConnections counts the tcp connections that keep none of the draining tasks from stopping, by task. It has to
// follow AwaitRequests.
func (p *Publisher) IdleConnections() map[string]uint32 {
	counts := map[string]uint32{}
	p.eachBackend(func(b *backend) {
		for s := range b.sniffers.Range {
			s.(*sniffer).countIfIdle(counts)
		}
	})
	return counts
}

func (s *sniffer) countIfIdle(counts map[string]uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.canMove() {
		counts[s.transfer.task]++
	}
}
