package pump

import (
	"bytes"
	"errors"
	"net"
)

// Peer is one end of a pair.
type Peer uint8

// The peers of a pair.
const (
	FromClient Peer = iota
	FromServer
)

// Tap looks at the bytes of a pair before they are passed on. It must neither block, nor change or keep them.
type Tap interface {
	// Read gets the bytes of one read, and reports whether the tap wants any further calls. data is nil for bulk data
	// that is spliced, of which it only gets the size. The first read after the other peer has sent something is never
	// spliced.
	Read(from Peer, data []byte, size int) (wantsMore bool)
	// End is called when a peer has ended its stream.
	End(from Peer)
	// Diverts reports whether a read from the client is meant for another server. If so, it isn't passed to Read. With
	// no data, it reports whether the client should outlast a server that has ended its stream.
	Diverts(data []byte) bool
	// Divert then hands over the client's connection with that read, just before the pair ends.
	Divert(client net.Conn, read []byte)
}

// errDiverted says that a pair has ended, because its tap has taken the client.
var errDiverted = errors.New("the client was diverted")

// divertToTap ends the pair if its tap wants the client after a read from the socket, which may be empty.
func (s *side) divertToTap(data []byte) error {
	p := s.pair
	client := &p.client
	isRequest := s == client && !p.server.eof
	isServerEnd := s != client && len(data) == 0
	if p.tap == nil || client.eof || client.hasUnsent() {
		return nil
	}
	if (!isRequest && !isServerEnd) || !p.tap.Diverts(data) {
		return nil
	}
	if err := p.loop.want(&client.watch, 0); err != nil {
		return err
	}
	p.leave()
	p.tap.Divert(newConn(Client{fd: client.fd}), bytes.Clone(data))
	client.fd = -1
	p.discard()
	return errDiverted
}

// showTap passes what was read from the socket to the pair's tap, if it has one.
func (s *side) showTap(data []byte, size int) {
	p := s.pair
	if p.tap == nil {
		return
	}
	s.peer.fullReads = 0
	if !p.tap.Read(s.name(), data, size) {
		p.tap = nil
	}
}

func (s *side) name() Peer {
	if s == &s.pair.client {
		return FromClient
	}
	return FromServer
}
