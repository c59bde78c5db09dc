package proxy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"orch/engine/api"
)

// Load returns the load on services with autoscale in all proxy processes. It fails if one that may have requests
// doesn't answer, as a missing part would look like less load.
func (c *Proxy) Load(ctx context.Context, q *api.LoadQuery) (all []*api.ServiceLoad, err error) {
	c.mu.Lock()
	isNeeded := len(c.published.GetRoutes()) > 0
	c.mu.Unlock()
	isListening := c.active() != nil
	if isNeeded && !isListening {
		return nil, errors.New("no proxy process (orch-proxy) serves the published ports")
	}
	for _, p := range c.peers() {
		if p.hangs.Load() && isListening {
			continue // it forwards nothing, and may hang for good; its successor has the new requests
		}
		r, err := p.client.Load(ctx, connect.NewRequest(q))
		switch {
		case err == nil:
			all = append(all, r.Msg.Services...)
		case p.retired.Load() && connect.CodeOf(err) == connect.CodeUnimplemented:
			continue // it is of an earlier version, and only finishes its connections
		case p.retired.Load() && ctx.Err() == nil && p.owner(ctx) == 0:
			continue // it has ended with its last connection
		default:
			return nil, fmt.Errorf("the proxy process (orch-proxy) doesn't report its load: %w", err)
		}
	}
	return all, nil
}

// Awaited returns the ids of the services that are asleep although a proxy process has requests for them, in order.
func (c *Proxy) Awaited() (all []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.all {
		if !p.hangs.Load() { // its list is stale, and would wake those services again and again
			all = append(all, p.awaited...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// AwaitedChanged returns a channel that has a value when the result of Awaited may have grown.
func (c *Proxy) AwaitedChanged() <-chan struct{} { return c.awaitedChanged.C() }

func (c *Proxy) setAwaited(p *peer, services []string) {
	c.mu.Lock()
	p.awaited = services
	c.mu.Unlock()
	if len(services) > 0 {
		c.awaitedChanged.Set()
	}
}
