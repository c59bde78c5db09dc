package ingress

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"orch/agent/dataplane/pump"
	"orch/agent/dataplane/sockets"
	"orch/engine/api"
	"orch/internal/wake"
)

const (
	// rebindPause is the pause before retrying a port that is taken.
	rebindPause = 250 * time.Millisecond
	// releaseTimeout is how long a frontend waits for those that it replaces.
	releaseTimeout = 2 * time.Second
)

// open starts to listen; p.mu is held.
func (p *Publisher) open(f *frontend) {
	isRunning := p.ctx != nil // otherwise Start opens the port
	isOpen := f.cancel != nil
	if !isRunning || isOpen || p.retired {
		return
	}
	conns := p.ctx
	ctx, cancel := context.WithCancel(p.ctx)
	f.cancel = cancel
	p.work.Go(func() { p.listen(ctx, conns, f) })
}

// listen accepts connections until ctx ends; they continue until conns ends.
func (p *Publisher) listen(ctx, conns context.Context, f *frontend) {
	markTried := sync.OnceFunc(func() { close(f.tried) })
	defer markTried()
	defer f.markReleased()
	f.awaitPredecessors(ctx)
	onListening := func() {
		p.setListenError(f, "")
		markTried()
	}
	hasLogged := false
	holder := "" // the process that has the port, which is only looked up for the first failure
	for ctx.Err() == nil {
		err := p.listenOnce(ctx, conns, f, onListening)
		if err == nil {
			continue
		}
		if !hasLogged && errors.Is(err, syscall.EADDRINUSE) {
			holder = heldBy(f)
		}
		p.setListenError(f, errnoText(err)+holder)
		markTried() // afterward, so that ClosedPorts has the reason when Publish returns
		if !hasLogged && ctx.Err() == nil {
			hasLogged = true
			p.Logger.Error("cannot listen on a published port; retrying", "address", f.address, "error", err)
		}
		wake.Sleep(ctx, rebindPause)
	}
}

// awaitPredecessors waits until the frontends that this one replaces have closed their sockets. It would otherwise
// find its port in use, report that, and refuse clients for a whole rebindPause.
func (f *frontend) awaitPredecessors(ctx context.Context) {
	if len(f.predecessors) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	for _, released := range f.predecessors {
		select {
		case <-released:
		case <-ctx.Done():
		}
	}
}

// listenOnce opens a frontend's socket, and serves it until it fails or ctx ends.
func (p *Publisher) listenOnce(ctx, conns context.Context, f *frontend, onListening func()) error {
	if f.protocol == api.ProtocolUDP {
		return f.serveUDP(ctx, onListening)
	}
	if err := p.pump.Start(); err != nil {
		return err
	}
	l, err := f.sockets.Listen(ctx, "tcp", f.address, f.inside)
	if err != nil {
		return err
	}
	if f.protocol == api.ProtocolHTTP || f.isHTTPS() {
		l, err := pump.NewListener(l.(*net.TCPListener), f.limits.Unread)
		if err != nil {
			return err
		}
		onListening()
		f.serveHTTP(ctx, conns, gatedListener{l, ctx, f})
		return nil
	}
	onListening()
	err = f.serveTCP(ctx, conns, l.(*net.TCPListener))
	if ctx.Err() != nil {
		return nil // the port was closed on purpose
	}
	return err
}

// heldBy returns " by " and the process that uses a frontend's port, or "" if it isn't known.
func heldBy(f *frontend) string {
	network := "tcp"
	if f.protocol == api.ProtocolUDP {
		network = "udp"
	}
	return sockets.InUse(network, f.hostIP, f.port)
}

// setListenError records why a frontend can't listen, or "" if it listens.
func (p *Publisher) setListenError(f *frontend, why string) {
	f.mu.Lock()
	changed := f.listenError != why
	f.listenError = why
	f.mu.Unlock()
	if changed && p.Closed != nil {
		p.Closed()
	}
}

// errnoText returns the message of the error number in err, without that of the call, if it has one.
func errnoText(err error) string {
	if no, ok := errors.AsType[syscall.Errno](err); ok {
		return no.Error()
	}
	return err.Error()
}

// ClosedPorts returns the published ports that this process can't listen on, in order.
func (p *Publisher) ClosedPorts() (all []*api.ClosedPort) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(p.frontends)) {
		f := p.frontends[key]
		f.mu.Lock()
		if f.listenError != "" {
			all = append(all, &api.ClosedPort{HostIp: f.hostIP, Port: f.port, Protocol: f.protocol, Why: f.listenError})
		}
		f.mu.Unlock()
	}
	return all
}
