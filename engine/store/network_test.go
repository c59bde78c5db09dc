package store_test

import (
	"net"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"orch/engine/store"
)

// network connects members by real TCP and TLS, but its links can be cut. A link carries the connections
// that one member dials to another, in both directions.
type network struct {
	mu      sync.Mutex
	ids     map[string]string // by address
	faults  map[link]fault
	gone    map[string]bool // members that don't run
	wires   map[*wire]bool
	dialed  map[link]int  // attempts
	asked   map[link]int  // writes of the one that dialed
	changed chan struct{} // closed and replaced when a fault changes
}

type link struct{ from, to string }

// fault is a fault of a link.
type fault int

const (
	whole      fault = iota
	silent           // data is held back until the fault ends, as with an unplugged cable
	deaf             // only the answers are held back
	unanswered       // the same, but connections can be made
	closed           // connections end, and none can be made: a process that is gone
)

func newNetwork() *network {
	return &network{
		ids: map[string]string{}, faults: map[link]fault{}, gone: map[string]bool{},
		wires: map[*wire]bool{}, dialed: map[link]int{}, asked: map[link]int{}, changed: make(chan struct{}),
	}
}

// set puts a fault on links.
func (n *network) set(f fault, links ...link) {
	n.change(func() {
		for _, l := range links {
			n.faults[l] = f
		}
	})
}

// heal removes all faults.
func (n *network) heal() { n.change(func() { clear(n.faults) }) }

// here and away note that a member runs or doesn't.
func (n *network) here(id, address string) {
	n.change(func() {
		n.gone[id] = false
		n.ids[address] = id
	})
}

func (n *network) away(id string) { n.change(func() { n.gone[id] = true }) }

func (n *network) change(do func()) {
	n.mu.Lock()
	do()
	close(n.changed)
	n.changed = make(chan struct{})
	var ended []*wire
	for w := range n.wires {
		if n.fault(w.link) == closed {
			ended = append(ended, w)
		}
	}
	n.mu.Unlock()
	for _, w := range ended {
		w.Close()
	}
}

func (n *network) fault(l link) fault {
	if n.gone[l.from] || n.gone[l.to] {
		return closed
	}
	return n.faults[l]
}

// now returns a link's fault and a channel that is closed when it may have changed.
func (n *network) now(l link) (fault, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.fault(l), n.changed
}

// writes returns the number of writes on a link.
func (n *network) writes(l link) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.asked[l]
}

// dials returns the number of attempts to connect.
func (n *network) dials(l link) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.dialed[l]
}

// tap is a member's layer on the network.
type tap struct {
	*store.Layer
	network *network
	id      string
}

// Close also closes the connections that a fault blocks.
func (t tap) Close() error {
	t.network.away(t.id)
	return t.Layer.Close()
}

// dialTimeout is the timeout for dialing a host that doesn't answer.
const dialTimeout = time.Second

// refused is an address without a listener.
const refused = "127.0.0.1:1"

func (t tap) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	t.network.mu.Lock()
	w := &wire{network: t.network, link: link{t.id, t.network.ids[string(address)]}, ended: make(chan struct{})}
	t.network.dialed[w.link]++
	t.network.mu.Unlock()
	w.late = time.Now().Add(min(timeout, dialTimeout))
	switch err := w.wait(silent, deaf); err {
	case nil:
	case net.ErrClosed:
		return t.Layer.Dial(refused, timeout)
	default:
		return nil, err
	}
	c, err := t.Layer.Dial(address, timeout)
	if err != nil {
		return nil, err
	}
	w.Conn, w.late = c, time.Time{}
	t.network.mu.Lock()
	t.network.wires[w] = true
	t.network.mu.Unlock()
	return w, nil
}

// wire is a connection that is subject to its link's faults.
type wire struct {
	net.Conn
	network *network
	link    link
	once    sync.Once
	ended   chan struct{}

	mu   sync.Mutex
	late time.Time
}

func (w *wire) Close() error {
	w.once.Do(func() {
		close(w.ended)
		w.network.mu.Lock()
		delete(w.network.wires, w)
		w.network.mu.Unlock()
	})
	return w.Conn.Close()
}

func (w *wire) SetDeadline(t time.Time) error {
	w.mu.Lock()
	w.late = t
	w.mu.Unlock()
	return w.Conn.SetDeadline(t)
}

// wait blocks while the link has one of the faults.
func (w *wire) wait(held ...fault) error {
	w.mu.Lock()
	late := w.late
	w.mu.Unlock()
	var timeout <-chan time.Time
	if !late.IsZero() {
		t := time.NewTimer(time.Until(late))
		defer t.Stop()
		timeout = t.C
	}
	for {
		now, changed := w.network.now(w.link)
		if now == closed {
			return net.ErrClosed
		}
		holds := false
		for _, f := range held {
			holds = holds || f == now
		}
		if !holds {
			return nil
		}
		select {
		case <-changed:
		case <-w.ended:
			return net.ErrClosed
		case <-timeout:
			return os.ErrDeadlineExceeded
		}
	}
}

// Read returns data once the link lets it through.
func (w *wire) Read(p []byte) (int, error) {
	n, err := w.Conn.Read(p)
	if err != nil {
		return n, err
	}
	if err := w.wait(silent, deaf, unanswered); err != nil {
		return 0, err // what came is lost: raft closes a connection that failed
	}
	return n, nil
}

func (w *wire) Write(p []byte) (int, error) {
	if err := w.wait(silent); err != nil {
		return 0, err
	}
	w.network.mu.Lock()
	w.network.asked[w.link]++
	w.network.mu.Unlock()
	return w.Conn.Write(p)
}
