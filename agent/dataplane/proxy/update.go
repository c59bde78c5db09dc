package proxy

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/agent/dataplane/accesslog"
	"orch/agent/task"
	"orch/engine/api"
)

// Admit sends the current credentials to the proxy processes, and retries until all have them.
func (c *Proxy) Admit() {
	c.change.Lock()
	defer c.change.Unlock()
	ctx := c.running()
	if ctx == nil {
		return
	}
	retry := false
	for _, p := range c.peers() {
		if p.hangs.Load() {
			continue // revive does it
		}
		if err := c.admit(ctx, p); err != nil && ctx.Err() == nil {
			c.Logger.Warn("cannot send new credentials to a proxy process; retrying", "pid", p.pid, "error", err)
			retry = true
		}
	}
	if retry {
		c.later(c.Admit)
	}
}

// RelayPort returns the port on which other nodes reach the tasks here, or 0 if the relay doesn't listen yet.
func (c *Proxy) RelayPort() uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.relayPort
}

// ClosedPorts returns the published ports on which the proxy process can't listen.
func (c *Proxy) ClosedPorts() []*api.ClosedPort {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closed
}

func (c *Proxy) peers() []*peer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.all)
}

// Publish replaces what is published, and returns once it is in effect.
func (c *Proxy) Publish(all *api.Published) error {
	return c.update(func() {
		// An equal value keeps its pointer, by which peer.publish knows that there is nothing to send.
		if c.published == nil || !proto.Equal(c.published, all) {
			c.published = all
		}
	})
}

// Resolve replaces the names, and returns once they are in effect. It then replaces a proxy process of another version.
// After an upgrade, that can't be done earlier: the names are the last part of the configuration that the agent learns,
// and the successor needs all of it before the old process stops listening.
func (c *Proxy) Resolve(n *api.Names) error {
	err := c.update(func() {
		if c.names == nil || !proto.Equal(c.names, n) {
			c.names = n
		}
	})
	if err != nil {
		return err
	}
	return c.replaceOutdated()
}

// update changes the configuration by note, with c.mu held, and sends the changes to all processes.
func (c *Proxy) update(note func()) error {
	c.change.Lock()
	defer c.change.Unlock()
	c.mu.Lock()
	note()
	ctx := c.ctx
	published := c.published
	names := c.names
	c.mu.Unlock()
	if ctx == nil {
		return errors.New("the agent isn't running")
	}
	if err := c.ensure(ctx); err != nil {
		return err
	}
	for _, p := range c.peers() {
		if p.hangs.Load() {
			continue // revive does it
		}
		err := p.publish(ctx, published)
		if err == nil {
			err = p.resolve(ctx, names)
		}
		if err != nil && !p.retired.Load() { // a retired process may end at any time
			return err
		}
	}
	return nil
}

// replaceOutdated replaces a process that doesn't run this program's file.
func (c *Proxy) replaceOutdated() error {
	c.change.Lock()
	defer c.change.Unlock()
	ctx, p := c.running(), c.active()
	if ctx == nil || p == nil {
		return nil
	}
	if p.published == nil {
		return nil // the routes may not be known yet, and a successor without them would close the published ports
	}
	if p.runsSameProgram() {
		return nil
	}
	c.Logger.Info("replacing the proxy process by one of this version", "pid", p.pid)
	return c.start(ctx, p)
}

// InFlight counts the connections to each of the tasks, leaving out those without any. If a
// process doesn't answer in time, it adds one for each task, and Ended is called later.
func (c *Proxy) InFlight(tasks map[string]bool) *api.InFlightResponse {
	all := &api.InFlightResponse{Tasks: map[string]uint32{}, Requests: map[string]uint32{}}
	ctx := c.running()
	if ctx == nil || len(tasks) == 0 {
		return all
	}
	names := slices.Sorted(maps.Keys(tasks))
	for _, p := range c.peers() {
		counts, sure := p.inFlight(ctx, names)
		for _, task := range names {
			n, requests := counts.GetTasks()[task], counts.GetRequests()[task]
			if !sure {
				n, requests = 1, 1 // so that no task is stopped while it may have connections
			}
			if n > 0 {
				all.Tasks[task] += n
				all.Requests[task] += requests
			}
		}
		if !sure {
			c.later(c.Ended)
		}
	}
	return all
}

// Traffic returns the requests to one version of a service through this node's ports, see
// api.TrafficQuery.
func (c *Proxy) Traffic(ctx context.Context, q *api.TrafficQuery) (*api.TrafficCount, error) {
	sum := &api.TrafficCount{Latency: make([]uint64, api.LatencyBuckets)}
	for _, p := range c.peers() {
		if p.hangs.Load() {
			continue
		}
		r, err := p.client.Traffic(ctx, connect.NewRequest(q))
		if err != nil {
			if p.retired.Load() {
				continue // it may have ended with its last connection
			}
			return nil, err
		}
		sum.Add(r.Msg)
	}
	return sum, nil
}

// Totals returns the requests to all services since the newest process started. Those of older processes aren't added:
// the sum would fall when such a process ends.
func (c *Proxy) Totals(ctx context.Context) (*api.TotalsResponse, error) {
	p := c.active()
	if p == nil || p.hangs.Load() {
		return nil, nil
	}
	r, err := p.client.Totals(ctx, connect.NewRequest(&api.TotalsRequest{}))
	if connect.CodeOf(err) == connect.CodeUnimplemented {
		return nil, nil // it is of an older version
	}
	if err != nil {
		return nil, err
	}
	return r.Msg, nil
}

// AccessLog passes the lines of the access log about a stack or a service, given by id, to emit. name is that of this
// node.
func (c *Proxy) AccessLog(
	ctx context.Context, name, of string, opt task.LogOptions, emit func(task.Line) error,
) error {
	return accesslog.Read(ctx, filepath.Join(c.Dir, accessFile), name, of, opt, emit)
}

// Inspect checks the proxy process, and whether it reaches the relays of other nodes.
func (c *Proxy) Inspect(ctx context.Context, nodes []string) (*api.Inspection, error) {
	p := c.active()
	if p == nil {
		return &api.Inspection{}, nil
	}
	r, err := p.client.Inspect(ctx, connect.NewRequest(&api.InspectRequest{Nodes: nodes}))
	if err != nil {
		return nil, err
	}
	return r.Msg, nil
}
