package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"

	"orch/engine/api"
	"orch/internal/wake"
)

// This file connects the proxy process with the other nodes.

// admit takes new credentials. The first time, it opens the relay.
func (p *process) admit(a *api.Admission) (port uint32, err error) {
	if err := p.wallet.Admit(a); err != nil {
		return 0, err
	}
	p.ports.Identify(a.Roots)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.port > 0 || p.retired {
		return p.port, nil
	}
	const anyFreePort = 0
	var l net.Listener
	for _, port := range []uint32{a.Port, anyFreePort} {
		l, err = p.sockets.Listen(p.ctx, "tcp", ":"+strconv.FormatUint(uint64(port), 10), false)
		if err == nil {
			break
		}
		p.log.Warn("the relay's port is taken; using another one, which firewalls may block",
			"port", port, "error", err)
	}
	if err != nil {
		return 0, fmt.Errorf("cannot listen for connections of other nodes: %w", err)
	}
	p.port = uint32(l.Addr().(*net.TCPAddr).Port)
	go p.serveRelay(l)
	return p.port, nil
}

// serveRelay serves the relay until the process ends or retires. After a failure it listens again on the same
// port, which other nodes know.
func (p *process) serveRelay(l net.Listener) {
	address := ":" + strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
	logged := "" // an error that repeats is logged once
	err := p.relay.Serve(p.ctx, l)
	for {
		if p.ctx.Err() != nil || errors.Is(err, http.ErrServerClosed) {
			return
		}
		if text := err.Error(); text != logged {
			logged = text
			p.log.Error("the relay failed; retrying (other nodes can't reach the tasks here)", "error", err)
		}
		if !wake.Sleep(p.ctx, maintainInterval) {
			return
		}
		p.mu.Lock()
		retired := p.retired
		p.mu.Unlock()
		if retired {
			return // the port belongs to the successor
		}
		l, err = p.sockets.Listen(p.ctx, "tcp", address, false)
		if err == nil {
			err = p.relay.Serve(p.ctx, l)
		}
	}
}

func (p *process) dial(ctx context.Context, t *api.Target) (net.Conn, error) {
	network := "tcp"
	if t.Udp {
		network = "udp"
	}
	return p.remote.Connect(ctx, network, t.Node, t.TaskId, t.Port)
}

func (p *process) relayOf(node string) (address string, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	address = p.nodes[node]
	return address, address != ""
}

// peer returns the node at the other end, or "" if it isn't in the cluster: a certificate is
// valid for longer than its node's membership.
func (p *process) peer(s *tls.ConnectionState) string {
	node := p.wallet.Node(s)
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.nodes[node]; known {
		return node
	}
	return ""
}

// lookup implements relay.Server.Lookup.
func (p *process) lookup(task string, port uint32) (address string, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t, ok := p.tasks[taskPort{task, port}]
	return t.GetAddress(), ok
}

// lookupTransparent implements relay.Server.Transparent.
func (p *process) lookupTransparent(task string, port uint32, client netip.Addr) (string, netip.Addr, bool) {
	p.mu.Lock()
	t := p.tasks[taskPort{task, port}].GetTransparent()
	p.mu.Unlock()
	if t == nil {
		return "", netip.Addr{}, false
	}
	return t.Address, p.sources.Relayed(client, t), true
}
