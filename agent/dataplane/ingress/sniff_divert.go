package ingress

import (
	"net"
	"time"
)

// A client may keep its tcp connection for as long as it likes. If it speaks HTTP, the connection moves to another task
// between two requests, once its own task is draining. So that task can stop without cutting anybody off.

// Diverts implements pump.Tap.
func (s *sniffer) Diverts(data []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.canMove() && isRequestLine(data)
}

// canMove reports whether the connection's task is draining, and is known to owe the client nothing; s.mu is held.
func (s *sniffer) canMove() bool {
	t := &s.transfer
	return t.drain == leavesDrain && t.stage == transferEnded && s.stage == awaitsRequest && !t.isUnclear
}

// Divert implements pump.Tap.
func (s *sniffer) Divert(client net.Conn, read []byte) {
	old := s.call
	old.work.Add(1)
	c := &tcpCall{
		ctx: old.ctx, backend: old.backend, work: old.work, from: old.from, start: time.Now(),
		visit: old.backend.meter.Load().arrive(),
	}
	c.sniffer = &sniffer{call: c}
	c.serveAfter(client, read)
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
