package ingress

import (
	"context"
	"net"
	"net/netip"
	"slices"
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
	// mostFlows is how many flows a port may have; further clients aren't served.
	mostFlows = 16384
	// answerWithin is how long a datagram counts as in flight if it isn't answered.
	answerWithin = time.Second
	mostDatagram = 65535
)

// flow is the datagrams between one client and its task.
type flow struct {
	target *api.Target
	conn   net.Conn

	mu    sync.Mutex
	asked time.Time // of the newest datagram if it isn't answered; zero otherwise
	last  time.Time // of the newest datagram in either direction
}

func (w *flow) note(asked bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last = time.Now()
	if w.asked = (time.Time{}); asked {
		w.asked = w.last
	}
}

// asker is a client and the address of this host that it sends to, from which it expects the
// answers.
type asker struct {
	client netip.AddrPort
	asked  netip.Addr
}

// flows holds the flows of a port. It is guarded by the backend's mutex.
type flows map[asker]*flow

// unanswered counts the datagrams in flight by task.
func (all flows) unanswered() map[string]uint32 {
	counts := map[string]uint32{}
	for _, w := range all {
		w.mu.Lock()
		if !w.asked.IsZero() && time.Since(w.asked) < answerWithin {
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
	listening := ctx
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(listening, func() { _ = in.SetReadDeadline(time.Unix(1, 0)) })()
	buf := make([]byte, mostDatagram)
	for {
		n, client, at, err := in.ReadFrom(buf)
		if err != nil {
			if listening.Err() == nil {
				return err
			}
			if f.retired.Load() { // wait for answers in flight
				wake.Sleep(ctx, answerWithin)
			}
			return nil
		}
		if !f.admits(client.Addr()) || f.isGateway != nil && f.isGateway(at) {
			continue
		}
		from := asker{client, at}
		w := f.flowOf(ctx, from)
		if w == nil {
			if w = f.newFlow(ctx, from); w == nil {
				continue
			}
			work.Go(func() { f.answers(ctx, in, from, w) })
		}
		w.note(true)
		_, _ = w.conn.Write(buf[:n]) // lost, as any datagram may be
	}
}

// flowOf returns the client's flow, or nil if it has none whose task is still in rotation.
func (b *backend) flowOf(ctx context.Context, from asker) *flow {
	b.mu.Lock()
	defer b.mu.Unlock()
	w := b.flows[from]
	if w == nil || ctx.Err() != nil {
		return nil
	}
	if !slices.ContainsFunc(b.targets, func(t *api.Target) bool { return t.TaskId == w.target.TaskId }) {
		return nil
	}
	return w
}

// newFlow assigns a task to the client, or returns nil if none can be reached. The client's
// previous flow still returns answers until it is idle.
func (b *backend) newFlow(ctx context.Context, from asker) *flow {
	tried := tries{}
	for {
		target := b.pick(tried)
		if target == nil {
			return nil
		}
		tried[target.TaskId] = true
		conn, err := b.reachByDatagrams(onBehalfOf(ctx, from.client.Addr(), target), target)
		if err != nil {
			b.release(target)
			continue
		}
		b.release(target) // flows have no end, so they don't count as connections
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.flows == nil {
			b.flows = flows{}
		}
		if len(b.flows) >= mostFlows || ctx.Err() != nil {
			conn.Close()
			return nil
		}
		w := &flow{target: target, conn: conn}
		w.note(true)
		b.flows[from] = w
		return w
	}
}

// answers returns a task's datagrams to the client until the flow is idle.
func (b *backend) answers(ctx context.Context, in sockets.Datagrams, to asker, w *flow) {
	defer context.AfterFunc(ctx, func() { w.conn.Close() })()
	idle := time.AfterFunc(flowIdle, w.expire)
	defer idle.Stop()
	buf := make([]byte, mostDatagram)
	for {
		n, err := w.conn.Read(buf)
		if err != nil {
			break
		}
		w.note(false)
		if err := in.WriteTo(buf[:n], to.client, to.asked); err != nil {
			break
		}
	}
	w.conn.Close()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.flows[to] == w {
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
