// Package meshrelay forwards the mesh's WireGuard datagrams between nodes that can't open
// connections to each other because each is behind a NAT. Both send their datagrams for the
// other to the relay's one UDP port. It learns their addresses from handshakes, whose
// recipient it can determine; it can't decrypt anything, and serves only clients that know
// the public key of a node that it serves.
package meshrelay

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"

	"orch/agent/dataplane/sockets"
)

// Relay forwards datagrams. It is safe for concurrent use.
type Relay struct {
	mu             sync.Mutex
	table          *table
	localAddresses map[netip.AddrPort]netip.Addr // this host's address that each side last sent to
}

// New returns a relay that serves no nodes yet.
func New() *Relay {
	return &Relay{table: newTable(), localAddresses: map[netip.AddrPort]netip.Addr{}}
}

// Serve replaces the nodes that are served, by their public keys.
func (r *Relay) Serve(keys []Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.table.serve(keys)
}

// readBuffer is the size of the socket's buffer in bytes, so that a burst isn't dropped while
// others are sent.
const readBuffer = 4 << 20

// Run forwards the datagrams that arrive on a socket until reading fails, as it does when the
// socket is closed.
func (r *Relay) Run(c *net.UDPConn) error {
	_ = c.SetReadBuffer(readBuffer) // the host may limit it
	in, err := sockets.Answering(c)
	if err != nil {
		return err
	}
	b := make([]byte, 1<<16)
	for {
		n, from, at, err := in.ReadFrom(b)
		if err != nil {
			return err
		}
		for _, hop := range r.forward(b[:n], from, at) {
			_ = in.WriteTo(b[:n], hop.to, hop.from) // lost on failure, as any datagram may be
		}
	}
}

// hop is a datagram's next destination, and the address of this host to send it from: a NAT
// only lets in datagrams from an address that its node has sent to.
type hop struct {
	to   netip.AddrPort
	from netip.Addr
}

func (r *Relay) forward(b []byte, from netip.AddrPort, at netip.Addr) (all []hop) {
	r.mu.Lock()
	defer r.mu.Unlock()
	to := r.table.forward(b, from, time.Now())
	if len(to) == 0 && !r.table.knows(from) {
		return nil // arbitrary senders must not fill localAddresses
	}
	if len(r.localAddresses) >= maxFlows {
		clear(r.localAddresses) // active nodes send again within seconds
	}
	r.localAddresses[from] = at
	for _, t := range to {
		all = append(all, hop{t, r.localAddresses[t]})
	}
	return all
}

// known is the state that a relay hands over to its successor, in JSON.
type known struct {
	Flows map[uint32]knownFlow
	At    []knownNode
	Asked map[netip.AddrPort]netip.Addr
}

type knownFlow struct {
	At   netip.AddrPort
	With Key
	Used time.Time
}

type knownNode struct {
	Key Key
	At  netip.AddrPort
}

// Known returns the relay's state, for its successor to Learn.
func (r *Relay) Known() ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	k := known{Flows: map[uint32]knownFlow{}, Asked: r.localAddresses}
	for i, f := range r.table.flows {
		if f.confirmed {
			k.Flows[i] = knownFlow{f.at, f.peer, f.used}
		}
	}
	for key, at := range r.table.addresses {
		k.At = append(k.At, knownNode{key, at})
	}
	return json.Marshal(k)
}

// Learn loads the state of the relay's predecessor. It must be called before Serve.
func (r *Relay) Learn(text []byte) error {
	var k known
	if err := json.Unmarshal(text, &k); err != nil {
		return fmt.Errorf("cannot read the state of the relay's predecessor: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, f := range k.Flows {
		r.table.flows[i] = &flow{at: f.At, peer: f.With, confirmed: true, used: f.Used}
	}
	for _, n := range k.At {
		r.table.setAddress(n.Key, n.At)
	}
	maps.Copy(r.localAddresses, k.Asked)
	return nil
}
