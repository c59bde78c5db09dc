package dataplane

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"orch/engine/api"
)

// A check that gets no reply in time can't tell a closed path from one on which packets wait in a long queue. So the
// round trip to a node is measured once a check of it has failed.

const (
	// longRoundTrip is more than distance explains, even over a satellite.
	longRoundTrip = 750 * time.Millisecond
	// roundTripTimeout is longer than checkTimeout, because it is for the replies that were too late for a check.
	roundTripTimeout = 3 * time.Second
	// roundTripTries is how many connections are opened at once, because a full queue drops packets.
	roundTripTries = 3
)

// roundTrips measures the round trips to some nodes in the background. It is safe for concurrent use.
type roundTrips struct {
	work sync.WaitGroup

	mu     sync.Mutex
	byPeer map[string]time.Duration // by the node's name; 0: unknown
}

// start begins to measure the round trip to a node's relay, unless an earlier call has.
func (r *roundTrips) start(ctx context.Context, peer, relay string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, isStarted := r.byPeer[peer]; isStarted {
		return
	}
	if r.byPeer == nil {
		r.byPeer = map[string]time.Duration{}
	}
	r.byPeer[peer] = 0
	r.work.Go(func() {
		took := roundTripTo(ctx, relay)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.byPeer[peer] = took
	})
}

// long waits for all measurements, and returns those that are long enough to make checks fail. Nobody may call start
// meanwhile.
func (r *roundTrips) long() map[string]time.Duration {
	r.work.Wait()
	long := map[string]time.Duration{}
	for peer, took := range r.byPeer {
		if took >= longRoundTrip {
			long[peer] = took
		}
	}
	return long
}

// measureRoundTrip starts to measure the round trip to the node with a name, if this node can connect to it.
func (p *Plane) measureRoundTrip(ctx context.Context, trips *roundTrips, name string) {
	for _, peer := range p.Nodes() {
		if peer.Name != name {
			continue
		}
		if path, _ := p.Path(peer.Id); path.Relay != "" && path.Blocked == "" {
			trips.start(ctx, name, path.Relay)
		}
	}
}

// roundTripTo returns how long packets take to a TCP port and back, or 0 if no connection is accepted.
func roundTripTo(ctx context.Context, address string) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, roundTripTimeout)
	defer cancel()
	results := make(chan time.Duration, roundTripTries)
	var work sync.WaitGroup
	for range roundTripTries {
		work.Go(func() {
			if took := handshakeRoundTrip(ctx, address); took > 0 {
				results <- took
				cancel()
			}
		})
	}
	work.Wait()
	close(results)
	return <-results
}

// handshakeRoundTrip returns what the kernel has measured in the handshake of a new connection, or 0. The duration of
// the dial would also include the pause after a lost packet, and the time for which this process has waited for a CPU.
func handshakeRoundTrip(ctx context.Context, address string) (took time.Duration) {
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return 0
	}
	defer c.Close()
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) { // it only fails for a closed socket
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			took = time.Duration(info.Rtt) * time.Microsecond
		}
	})
	return took
}

// delayFinding returns the failed check of a path whose round trip is long.
func delayFinding(node, peer string, roundTrip time.Duration) *api.Finding {
	text := fmt.Sprintf("a round trip takes %s, so a link between the two nodes is congested or throttled: on both, "+
		"look for a rate limit and a backlog in `tc -s qdisc`, and for the sender in `orch top` or `iftop`; if "+
		"neither has one, ask whoever runs the network", roundTrip.Round(100*time.Millisecond))
	return &api.Finding{Node: node, Peer: peer, What: api.CheckDelay, Text: text}
}
