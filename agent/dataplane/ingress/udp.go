package ingress

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	"orch/agent/dataplane/sockets"
	"orch/engine/api"
	"orch/internal/wake"
)

// Datagrams from one client address go to one task as long as that is in rotation, and its
// answers go back. Datagrams that arrive while no task is ready are dropped, as in any network.

const (
	// flowIdle is how long a flow is kept without a datagram.
	flowIdle = time.Minute
	// maxFlows is how many flows a port may have; further clients aren't served.
	maxFlows = 16384
	// datagramTimeout is how long a datagram counts as in flight if it isn't answered.
	datagramTimeout = time.Second
	maxDatagram     = 65535
)

// flow is the datagrams between one client and its task.
type flow struct {
	target *api.Target
	conn   net.Conn

	mu           sync.Mutex
	unansweredAt time.Time // of the newest datagram if it isn't answered; zero otherwise
	last         time.Time // of the newest datagram in either direction
}

// noteRequest records a datagram from the client.
func (w *flow) noteRequest() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last = time.Now()
	w.unansweredAt = w.last
}

// noteResponse records a datagram from the task.
func (w *flow) noteResponse() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last = time.Now()
	w.unansweredAt = time.Time{}
}

// flowKey is a client and the address of this host that it sends to, from which it expects the
// answers.
type flowKey struct {
	client netip.AddrPort
	local  netip.Addr
}

// flows holds the flows of a port. It is guarded by the backend's mutex.
type flows map[flowKey]*flow

// unanswered counts the datagrams in flight by task.
func (all flows) unanswered() map[string]uint32 {
	counts := map[string]uint32{}
	for _, w := range all {
		w.mu.Lock()
		if !w.unansweredAt.IsZero() && time.Since(w.unansweredAt) < datagramTimeout {
			counts[w.target.TaskId]++
		}
		w.mu.Unlock()
	}
	return counts
}

// serveUDP serves until ctx ends, or fails if it can't listen. It calls up once it listens.
func (f *frontend) serveUDP(ctx context.Context, up func()) error {
	conn, err := f.sockets.ListenPacket(ctx, "udp", f.address, f.inside)
	if err != nil {
		return err
	}
	in, err := sockets.Answering(conn)
	if err != nil {
		conn.Close()
		return err
	}
	up()
	var work sync.WaitGroup
	defer work.Wait()
	defer in.Close()
	// A retired process still passes on the responses in flight. So flows get a context of their own, and the end of
	// listening only interrupts the read instead of closing the socket.
	listening := ctx
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(listening, func() { _ = in.SetReadDeadline(past) })()
	buf := make([]byte, maxDatagram)
	for {
		n, client, at, err := in.ReadFrom(buf)
		if err != nil {
			if listening.Err() == nil {
				return err
			}
			if f.retired.Load() { // wait for answers in flight
				wake.Sleep(ctx, datagramTimeout)
			}
			return nil
		}
		if !f.admits(client.Addr()) || f.isReservedForDNS(at) {
			continue
		}
		from := flowKey{client, at}
		w := f.flowOf(ctx, from)
		if w == nil {
			w = f.newFlow(ctx, from)
			if w == nil {
				continue
			}
			work.Go(func() { f.forwardResponses(ctx, in, from, w) })
		}
		w.noteRequest()
		_, _ = w.conn.Write(buf[:n]) // lost, as any datagram may be
	}
}

// flowOf returns the client's flow, or nil if it has none whose task is still in rotation.
func (b *backend) flowOf(ctx context.Context, from flowKey) *flow {
	b.mu.Lock()
	defer b.mu.Unlock()
	w := b.flows[from]
	if w == nil || ctx.Err() != nil {
		return nil
	}
	if !b.hasTarget(w.target) {
		return nil
	}
	return w
}

// newFlow assigns a task to the client, or returns nil if none can be reached. The client's
// previous flow still returns answers until it is idle.
func (b *backend) newFlow(ctx context.Context, from flowKey) *flow {
	var state retryState
	for {
		target := b.pick(&state)
		if target == nil {
			return nil
		}
		conn, err := b.reachByDatagrams(onBehalfOf(ctx, from.client.Addr(), target), target)
		b.release(target) // flows have no end, so they don't count as connections
		if err == nil {
			return b.addFlow(ctx, from, target, conn)
		}
		state.addFailure(target, unreachable(target, err))
	}
}

// addFlow records a new flow. If the port has too many, or is closing, it closes conn and returns nil.
func (b *backend) addFlow(ctx context.Context, from flowKey, target *api.Target, conn net.Conn) *flow {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.flows == nil {
		b.flows = flows{}
	}
	if len(b.flows) >= maxFlows || ctx.Err() != nil {
		conn.Close()
		return nil
	}
	w := &flow{target: target, conn: conn}
	w.noteRequest()
	b.flows[from] = w
	return w
}

// forwardResponses returns a task's datagrams to the client until the flow is idle.
func (b *backend) forwardResponses(ctx context.Context, in sockets.Datagrams, to flowKey, w *flow) {
	defer context.AfterFunc(ctx, func() { w.conn.Close() })()
	idle := time.AfterFunc(flowIdle, w.expire)
	defer idle.Stop()
	buf := make([]byte, maxDatagram)
	for {
		n, err := w.conn.Read(buf)
		if err != nil {
			break
		}
		w.noteResponse()
		if err := in.WriteTo(buf[:n], to.client, to.local); err != nil {
			break
		}
	}
	w.conn.Close()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.flows[to] == w { // otherwise the client already has a flow to another task
		delete(b.flows, to)
	}
}

// expire closes the flow if it is idle, and otherwise checks again when it may be.
func (w *flow) expire() {
	w.mu.Lock()
	left := flowIdle - time.Since(w.last)
	w.mu.Unlock()
	if left <= 0 {
		w.conn.Close()
		return
	}
	time.AfterFunc(left, w.expire)
}
