package meshrelay

import (
	"encoding/binary"
	"maps"
	"net/netip"
	"time"

	"golang.org/x/crypto/blake2s"
)

// Key is a node's public key.
type Key [32]byte

// WireGuard's messages, by its paper (section 5.4) and protocol page. They start with a type
// in four bytes and the indexes by which each side identifies its session, little-endian.
// Those of a handshake have a MAC (mac1) keyed with the recipient's public key.
const (
	initiation, initiationSize = 1, 148 // sender's index at 4
	response, responseSize     = 2, 92  // sender's at 4, receiver's at 8
	cookie, cookieSize         = 3, 64  // receiver's at 4
	data, minDataSize          = 4, 32  // receiver's at 4
	macSize                    = 16     // mac1 is before mac2, which ends the message
)

const (
	// strangerFor is how long the unknown sender of an initiation is a candidate for other handshakes.
	strangerFor = time.Minute
	// flowFor is how long an index is kept without a packet for it: WireGuard gives up a
	// session after three minutes.
	flowFor = 4 * time.Minute
	// maxStrangers and maxFlows limit how many are kept.
	maxStrangers = 256
	maxFlows     = 1 << 16
)

// flow is one side of a session, identified by the index that this side chose.
type flow struct {
	at        netip.AddrPort // address of this side
	peer      Key            // the other side
	confirmed bool           // the other side has answered
	used      time.Time
}

// table decides where datagrams are forwarded to. It is not safe for concurrent use.
type table struct {
	macs      map[Key][32]byte // key of mac1, by node that is served
	flows     map[uint32]*flow
	addresses map[Key]netip.AddrPort       // addresses of the nodes that have completed a handshake
	nodes     map[netip.AddrPort]Key       // the inverse of addresses
	strangers map[netip.AddrPort]time.Time // when unknown senders last sent an initiation
	swept     time.Time
}

func newTable() *table {
	return &table{
		macs: map[Key][32]byte{}, flows: map[uint32]*flow{},
		addresses: map[Key]netip.AddrPort{}, nodes: map[netip.AddrPort]Key{},
		strangers: map[netip.AddrPort]time.Time{},
	}
}

// serve replaces the nodes that are served.
func (t *table) serve(keys []Key) {
	macs := make(map[Key][32]byte, len(keys))
	for _, k := range keys {
		macs[k] = blake2s.Sum256(append([]byte("mac1----"), k[:]...))
	}
	t.macs = macs
	served := func(k Key) bool { _, is := macs[k]; return is }
	maps.DeleteFunc(t.flows, func(_ uint32, f *flow) bool {
		if side, known := t.nodes[f.at]; known && !served(side) {
			return true
		}
		return !served(f.peer)
	})
	for k, at := range t.addresses {
		if !served(k) {
			delete(t.addresses, k)
			delete(t.nodes, at)
		}
	}
}

// forward returns the destinations of a datagram, or nil if it isn't for a node that is
// served. A node's address is only known once a handshake is complete. Until then, an
// initiation goes to all unknown senders of initiations; WireGuard ignores those that are
// for other nodes.
func (t *table) forward(b []byte, from netip.AddrPort, now time.Time) []netip.AddrPort {
	t.sweep(now)
	if len(b) < minDataSize || b[1]|b[2]|b[3] != 0 { // WireGuard only uses the first byte of the type
		return nil
	}
	index := binary.LittleEndian.Uint32(b[4:])
	switch kind := b[0]; {
	case kind == initiation && len(b) == initiationSize:
		return t.forwardInitiation(b, index, from, now)
	case kind == response && len(b) == responseSize:
		return t.forwardResponse(b, index, from, now)
	case kind == cookie && len(b) == cookieSize, kind == data:
		if f := t.flows[index]; f != nil {
			f.used = now
			return []netip.AddrPort{f.at}
		}
	}
	return nil
}

// forwardInitiation records a handshake's initiation, and returns all addresses at which its recipient may be. These
// include the strangers, the senders that no handshake has identified yet, even if the recipient has a known address.
// Its NAT may have given it another one, from which it looks like a stranger.
func (t *table) forwardInitiation(b []byte, index uint32, from netip.AddrPort, now time.Time) (to []netip.AddrPort) {
	recipient, ok := t.receiver(b)
	if !ok || !t.isIndexFree(index, from) {
		return nil
	}
	t.flows[index] = &flow{at: from, peer: recipient, used: now}
	if at, known := t.addresses[recipient]; known && at != from {
		to = append(to, at)
	}
	for at := range t.strangers {
		if at != from {
			to = append(to, at)
		}
	}
	if _, known := t.nodes[from]; !known && len(t.strangers) < maxStrangers {
		t.strangers[from] = now
	}
	return to
}

// forwardResponse records a handshake's response, and returns the initiator's address. Each of the two messages
// names its recipient, so together they show which node is at which address.
func (t *table) forwardResponse(b []byte, index uint32, from netip.AddrPort, now time.Time) []netip.AddrPort {
	initiated := t.flows[binary.LittleEndian.Uint32(b[8:])]
	recipient, ok := t.receiver(b)
	if initiated == nil || !ok || !t.isIndexFree(index, from) {
		return nil
	}
	initiated.confirmed = true
	initiated.used = now
	t.flows[index] = &flow{at: from, peer: recipient, confirmed: true, used: now}
	t.setAddress(initiated.peer, from)
	t.setAddress(recipient, initiated.at)
	return []netip.AddrPort{initiated.at}
}

// isIndexFree reports whether the side at from may use an index: there is room for it, and no other
// side has a session with it.
func (t *table) isIndexFree(index uint32, from netip.AddrPort) bool {
	old := t.flows[index]
	if old == nil {
		return len(t.flows) < maxFlows
	}
	return !old.confirmed || old.at == from
}

// knows reports whether an address belongs to a node, or has recently sent an initiation.
func (t *table) knows(at netip.AddrPort) bool {
	_, stranger := t.strangers[at]
	_, node := t.nodes[at]
	return stranger || node
}

// setAddress records a node's address.
func (t *table) setAddress(k Key, at netip.AddrPort) {
	delete(t.nodes, t.addresses[k])
	if before, other := t.nodes[at]; other {
		delete(t.addresses, before)
	}
	t.addresses[k] = at
	t.nodes[at] = k
	delete(t.strangers, at)
}

// receiver returns the recipient of a handshake message; ok is false if it isn't served.
func (t *table) receiver(b []byte) (Key, bool) {
	end := len(b) - 2*macSize
	for k, mac := range t.macs {
		h, err := blake2s.New128(mac[:])
		if err != nil {
			panic(err) // the key's length is right
		}
		h.Write(b[:end])
		if [macSize]byte(h.Sum(nil)) == [macSize]byte(b[end:]) {
			return k, true
		}
	}
	return Key{}, false
}

// sweep removes expired entries.
func (t *table) sweep(now time.Time) {
	if now.Sub(t.swept) < strangerFor/4 {
		return
	}
	t.swept = now
	maps.DeleteFunc(t.strangers, func(_ netip.AddrPort, since time.Time) bool { return now.Sub(since) > strangerFor })
	maps.DeleteFunc(t.flows, func(_ uint32, f *flow) bool { return now.Sub(f.used) > flowFor })
}
