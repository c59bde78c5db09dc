package proxy

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// This file is how the agent follows its proxy processes, and replaces those that die or hang.

// watch handles the events of a process until it has ended.
func (c *Proxy) watch(ctx context.Context, p *peer) {
	for ctx.Err() == nil {
		_ = p.watch(ctx, func(e *api.CarrierEvent) { c.handleEvent(ctx, p, e) })
		if ctx.Err() != nil {
			return
		}
		if _, err := p.hello(ctx); err != nil && !isTimeout(err) {
			break // the process has ended, and not just its stream of events
		}
	}
	if ctx.Err() != nil {
		return
	}
	c.handleExit(p)
}

func (c *Proxy) handleEvent(ctx context.Context, p *peer, e *api.CarrierEvent) {
	for _, r := range e.Records {
		c.log(ctx, r)
	}
	if e.Ended {
		c.Ended()
	}
	if c.Moved != nil {
		for node, address := range e.Moved {
			c.Moved(node, address)
		}
	}
	if e.Closed != nil && !p.retired.Load() { // only the process that listens knows which ports fail
		c.setClosed(e.Closed.Ports)
	}
	if e.Wake != nil {
		c.setAwaited(p, e.Wake.Services)
	}
}

// handleExit forgets a process that has ended. If it was the one that listens, it starts another.
func (c *Proxy) handleExit(p *peer) {
	c.mu.Lock()
	listened := !p.retired.Load()
	c.all = slices.DeleteFunc(c.all, func(o *peer) bool { return o == p })
	c.mu.Unlock()
	p.close()
	c.Ended() // its connections are no longer in flight
	if listened {
		c.Logger.Warn("the proxy process died; starting another", "pid", p.pid)
		if time.Since(p.since) < retryPause { // don't restart in a tight loop
			c.later(c.keepRunning)
			return
		}
		c.keepRunning()
	}
}

// check replaces the process that listens if it hangs.
func (c *Proxy) check(ctx context.Context) {
	p := c.active()
	if p == nil {
		return
	}
	if _, err := p.hello(ctx); isTimeout(err) {
		c.markHanging(p)
		c.keepRunning()
	}
}

// markHanging makes ensure start a successor of a process that hangs. The process keeps its
// connections, and is retired once it answers again.
func (c *Proxy) markHanging(p *peer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ctx := c.ctx
	if ctx == nil || p.hangs.Swap(true) {
		return
	}
	p.retired.Store(true)
	c.Logger.Warn("a proxy process hangs; another one serves new connections, and it keeps its own", "pid", p.pid)
	c.work.Go(func() { c.revive(ctx, p) })
}

// revive waits until a process that hung answers, and brings it up to date. It listens again if
// it has no successor, and retires otherwise.
func (c *Proxy) revive(ctx context.Context, p *peer) {
	hello, err := p.hello(ctx)
	for isTimeout(err) && ctx.Err() == nil {
		hello, err = p.hello(ctx)
	}
	if err != nil {
		return // it has ended, which watch notices
	}
	c.change.Lock()
	defer c.change.Unlock()
	if c.hanging() == p && !hello.Retired {
		p.retired.Store(false)
		c.mu.Lock()
		c.relayPort = hello.RelayPort
		c.mu.Unlock()
	} else {
		p.retire(ctx)
	}
	p.hangs.Store(false)
	c.mu.Lock()
	published, names := c.published, c.names
	c.mu.Unlock()
	p.published, p.names = nil, nil // it may have missed changes
	if err := errors.Join(c.admit(ctx, p), p.publish(ctx, published), p.resolve(ctx, names)); err != nil {
		c.Logger.Warn("cannot configure a proxy process that hung", "pid", p.pid, "error", err)
	}
}

func (c *Proxy) setClosed(ports []*api.ClosedPort) {
	c.mu.Lock()
	changed := !slices.EqualFunc(c.closed, ports, func(a, b *api.ClosedPort) bool { return proto.Equal(a, b) })
	c.closed = ports
	c.mu.Unlock()
	if changed {
		c.Changed()
	}
}

func (c *Proxy) log(ctx context.Context, r *api.LogRecord) {
	all := make([]any, len(r.Attributes))
	for i, a := range r.Attributes {
		all[i] = a
	}
	c.Logger.Log(ctx, slog.Level(r.Level), r.Message, all...)
}
