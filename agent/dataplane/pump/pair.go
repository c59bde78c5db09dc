package pump

import (
	"bytes"
	"container/list"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	chunk = 64 << 10 // bytes per read
	// bulkAfter is after how many full chunks in a row splicing starts.
	bulkAfter = 4
)

// pair is two sockets. Only its loop uses it.
type pair struct {
	loop           *loop
	client, server side
	ended          func()
	tap            Tap // may be nil

	dial  *dial         // nil: the server is connected
	young *list.Element // in loop.young; nil: it isn't there
	since time.Time     // when it started to connect
}

// side is one socket of a pair.
type side struct {
	watch
	pair      *pair
	peer      *side
	eof       bool  // everything has been read from it
	fullReads uint8 // how many reads in a row have filled a chunk, up to bulkAfter

	// What it hasn't taken yet is in rest or in pipe. Meanwhile, nothing is read from its peer.
	rest  []byte
	pipe  *pipe
	count *atomic.Int64 // of the bytes to it; may be nil
}

// newPair returns a pair that Pump.reserve has counted for l. The descriptor -1 stands for no socket.
func newPair(l *loop, client, server int, ended func()) *pair {
	p := &pair{loop: l, ended: ended}
	p.client = side{watch: watch{fd: client, handler: &p.client}, pair: p, peer: &p.server}
	p.server = side{watch: watch{fd: server, handler: &p.server}, pair: p, peer: &p.client}
	return p
}

// watch asks for the events that the pair can handle now, or closes it if both directions have ended.
func (p *pair) watch() {
	if p.isDone() {
		p.close()
		return
	}
	err := p.loop.want(&p.client.watch, p.client.wanted())
	if err == nil {
		err = p.loop.want(&p.server.watch, p.server.wanted())
	}
	if err != nil {
		p.close() // without events, the pair would hang
	}
}

func (p *pair) isDone() bool { return p.client.isDone() && p.server.isDone() }

// isDone reports whether nothing is left to read from the socket, and nothing waits to be written to it.
func (s *side) isDone() bool { return s.eof && !s.hasUnsent() }

func (p *pair) close() {
	p.leave()
	p.discard()
}

// leave takes the pair out of its loop.
func (p *pair) leave() {
	p.loop.forget(&p.client.watch)
	p.loop.forget(&p.server.watch)
	if p.young != nil {
		p.loop.young.Remove(p.young)
	}
}

// discard closes a pair that isn't in its loop.
func (p *pair) discard() {
	for _, s := range []*side{&p.server, &p.client} {
		closeFD(s.fd)
		s.pipe.close()
	}
	p.loop.pairs.Add(-1)
	p.ended()
}

func (s *side) hasUnsent() bool { return len(s.rest) > 0 || s.pipe != nil }

func (s *side) canRead() bool { return !s.eof && !s.peer.hasUnsent() }

func (s *side) wanted() (events uint32) {
	if s.canRead() {
		events |= unix.EPOLLIN | unix.EPOLLRDHUP
	}
	if s.hasUnsent() {
		events |= unix.EPOLLOUT
	}
	return events
}

func (s *side) abort() { s.pair.close() }

func (s *side) ready(events uint32) {
	if s.pair.dial != nil {
		s.pair.finishConnect()
		return
	}
	const broken = unix.EPOLLERR | unix.EPOLLHUP // a read or a write then returns the reason
	var err error
	if events&(unix.EPOLLIN|broken) != 0 && s.canRead() {
		hasEndedCleanly := events&unix.EPOLLRDHUP != 0 && events&unix.EPOLLERR == 0
		err = s.forward(hasEndedCleanly)
	}
	if err == nil && events&(unix.EPOLLOUT|broken) != 0 && s.hasUnsent() {
		err = s.catchUp()
	}
	if err == nil {
		s.pair.watch()
		return
	}
	if err != errDiverted && s.peer.canRead() { // a peer that has reset its connection may have said why
		err = s.peer.forward(false)
	}
	if err != errDiverted {
		s.pair.close()
	}
}

// forward reads once, and writes that to the peer. ending says that the end of the stream has arrived.
func (s *side) forward(ending bool) error {
	if s.fullReads == bulkAfter {
		moved, err := s.splice()
		if err != nil {
			return err
		}
		if moved {
			s.showTap(nil, s.peer.pipe.holds)
			return s.peer.drain()
		}
	}
	buffer := s.pair.loop.buffer
	n, err := receive(s.fd, buffer)
	if err != nil {
		return unlessBusy(err)
	}
	if n < chunk {
		s.fullReads = 0
	} else {
		s.fullReads = min(s.fullReads+1, bulkAfter)
	}
	s.eof = n == 0
	if ending && 0 < n && n < chunk { // if the end follows, it travels in one packet with the last bytes
		more, err := receive(s.fd, buffer[n:])
		n += more
		s.eof = more == 0 && err == nil
	}
	if err := s.divertToTap(buffer[:n]); err != nil {
		return err
	}
	if n > 0 {
		s.showTap(buffer[:n], n)
	}
	if s.eof && s.pair.tap != nil {
		s.pair.tap.End(s.name())
	}
	rest, err := s.peer.write(buffer[:n])
	if err != nil {
		return err
	}
	s.peer.rest = bytes.Clone(rest) // all pairs of the loop share the buffer
	s.peer.passEnd()
	return nil
}

// write writes as much as the socket takes, and returns the rest.
func (s *side) write(data []byte) (rest []byte, err error) {
	if len(data) == 0 {
		return nil, nil
	}
	flags := 0
	if s.peer.eof {
		flags = unix.MSG_MORE // passEnd follows, and its FIN shares a packet with these bytes
	}
	n, err := send(s.fd, data, flags)
	s.addCount(n)
	if n < len(data) {
		rest = data[n:]
	}
	return rest, unlessBusy(err)
}

func (s *side) addCount(n int) {
	if s.count != nil {
		s.count.Add(int64(n))
	}
}

// catchUp writes what the socket hasn't taken yet.
func (s *side) catchUp() (err error) {
	if s.pipe != nil {
		return s.drain()
	}
	s.rest, err = s.write(s.rest)
	if err == nil {
		s.passEnd()
	}
	return err
}

// passEnd ends the stream to the socket if the one from its peer has ended, and nothing is left to write.
func (s *side) passEnd() {
	if s.peer.eof && !s.hasUnsent() && !s.pair.isDone() { // a finished pair is closed, which saves this call
		shutDown(s.fd)
	}
}
