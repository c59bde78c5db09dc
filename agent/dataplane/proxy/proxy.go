package proxy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"orch/engine/api"
	"orch/internal/child"
	"orch/internal/wake"
)

const (
	// requestTimeout is how long a proxy process may take for a request.
	requestTimeout = 10 * time.Second
	// startTimeout is how long it may take to start, which is long on a host that starts all of its tasks, too.
	startTimeout = time.Minute
	// retryPause is the pause before a request, or the start of a process, is retried.
	retryPause = time.Second
	// checkEvery is how often the process that listens is checked.
	checkEvery = 5 * time.Second
)

// Proxy manages a node's proxy process. All methods are safe for concurrent use; they only work
// while Run runs.
type Proxy struct {
	Dir string // folder for the sockets, which only this user needs to access
	// Admission returns the credentials for connections to other nodes; nil: there are none, in
	// either direction.
	Admission func() *api.Admission
	// Changed is called when the result of RelayPort or ClosedPorts may have changed.
	Changed func()
	// Ended is called when a connection to a task out of rotation may have ended.
	Ended func()
	// Moved, if set, is called when a node tells this one the new address of its engine.
	Moved  func(node, address string)
	Logger *slog.Logger

	awaitedChanged wake.Signal

	change sync.Mutex // held while sending changes, to keep their order
	logged string     // the last error logged; guarded by change

	mu        sync.Mutex
	ctx       context.Context // of Run
	all       []*peer         // running processes; the last one listens, unless it has retired
	published *api.Published  // nil: not known yet
	names     *api.Names
	relayPort uint32 // the relay's port; 0: it doesn't listen yet
	closed    []*api.ClosedPort
	work      sync.WaitGroup // added to while ctx is set
}

// Run keeps a proxy process running until ctx ends; the process continues after that. up is
// closed once Publish and Resolve work.
func (c *Proxy) Run(ctx context.Context, up chan<- struct{}) error {
	c.mu.Lock()
	c.ctx = ctx
	c.mu.Unlock()
	defer c.work.Wait()
	c.keepRunning()
	close(up)
	for wake.Sleep(ctx, wake.Aligned(checkEvery)) {
		c.check(ctx)
	}
	c.mu.Lock()
	c.ctx = nil
	all := c.all
	c.all = nil
	c.mu.Unlock()
	for _, p := range all {
		p.close()
	}
	return ctx.Err()
}

// keepRunning starts a proxy process if one is needed and none runs, and retries until that works.
func (c *Proxy) keepRunning() {
	c.change.Lock()
	defer c.change.Unlock()
	ctx := c.running()
	if ctx == nil {
		return
	}
	err := c.ensure(ctx)
	if err == nil || ctx.Err() != nil {
		c.logged = ""
		return
	}
	if text := err.Error(); text != c.logged {
		c.logged = text
		c.Logger.Error("proxy process unavailable; retrying (published ports, DNS and relay are down)", "error", err)
	}
	c.later(c.keepRunning)
}

// later calls do after a pause, unless Run ends before.
func (c *Proxy) later(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ctx := c.ctx; ctx != nil {
		c.work.Go(func() {
			if wake.Sleep(ctx, retryPause) {
				do()
			}
		})
	}
}

// running returns the context of Run, or nil if it doesn't run.
func (c *Proxy) running() context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ctx
}

// isNeeded reports whether there is anything for a process to serve; c.mu is held.
func (c *Proxy) isNeeded() bool {
	return c.Admission != nil || len(c.published.GetRoutes()) > 0 || len(c.names.GetZones()) > 0
}

// ensure makes sure that a process listens if one is needed; c.change is held.
func (c *Proxy) ensure(ctx context.Context) error {
	if c.active() != nil {
		return nil
	}
	if err := c.adoptRunning(ctx); err != nil {
		return err
	}
	c.mu.Lock()
	needed := c.isNeeded()
	c.mu.Unlock()
	if c.active() != nil || !needed {
		return nil
	}
	return c.start(ctx, c.hanging())
}

// hanging returns the latest process if it hangs and has no successor yet, or nil.
func (c *Proxy) hanging() *peer {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.all) == 0 || !c.all[len(c.all)-1].hangs.Load() {
		return nil
	}
	return c.all[len(c.all)-1]
}

// active returns the process that listens, or nil.
func (c *Proxy) active() *peer {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.all) == 0 || c.all[len(c.all)-1].retired.Load() {
		return nil
	}
	return c.all[len(c.all)-1]
}

// adoptRunning connects to the processes that a previous agent process has started.
func (c *Proxy) adoptRunning(ctx context.Context) error {
	for _, number := range c.numbers() {
		c.mu.Lock()
		known := slices.ContainsFunc(c.all, func(p *peer) bool { return p.number == number })
		c.mu.Unlock()
		if known {
			continue
		}
		if err := c.adopt(ctx, number); err != nil {
			return err
		}
	}
	return nil
}

// adopt connects to the process with a number, which may listen, have retired, hang, or have ended.
func (c *Proxy) adopt(ctx context.Context, number int) error {
	p := dial(c.Dir, number)
	hello, err := p.hello(ctx)
	if ctx.Err() != nil {
		p.close()
		return ctx.Err()
	}
	if isTimeout(err) { // it hangs, but may still have the ports, which a successor has to take from it
		p.pid = p.owner(ctx)
		c.add(p)
		c.markHanging(p)
		return nil
	}
	if err != nil { // it has died without removing its sockets
		p.close()
		_ = os.Remove(filepath.Join(c.Dir, requestSocket(number)))
		_ = os.Remove(filepath.Join(c.Dir, handoffSocket(number)))
		return nil
	}
	p.pid = int(hello.Pid)
	p.retired.Store(hello.Retired)
	c.add(p)
	if hello.Retired {
		return nil // it only finishes its connections
	}
	c.mu.Lock()
	c.relayPort = hello.RelayPort
	c.mu.Unlock()
	return c.configure(ctx, p)
}

// configure sends a process all that is known; c.change is held. The names come last, because the process then closes
// the inherited sockets that it doesn't use.
func (c *Proxy) configure(ctx context.Context, p *peer) error {
	if err := c.admit(ctx, p); err != nil {
		return err
	}
	c.mu.Lock()
	published, names := c.published, c.names
	c.mu.Unlock()
	if err := p.publish(ctx, published); err != nil {
		return err
	}
	return p.resolve(ctx, names)
}

// start starts a process and sends it the whole configuration. If before isn't nil, the new
// process takes over its sockets; c.change is held.
func (c *Proxy) start(ctx context.Context, before *peer) error {
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return err
	}
	number, err := c.nextNumber()
	if err != nil {
		return err
	}
	predecessor := 0
	if before != nil {
		predecessor = before.number
	}
	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	args := []string{c.Dir, strconv.Itoa(number), strconv.Itoa(predecessor)}
	if err := child.StartDetached(starting, child.Proxy, args); err != nil {
		return fmt.Errorf("cannot start %s: %w", child.Proxy, err)
	}
	p := dial(c.Dir, number)
	hello, err := p.hello(ctx)
	if err == nil {
		p.pid = int(hello.Pid)
		err = c.configure(ctx, p)
	}
	if err != nil {
		p.end(ctx)
		p.close()
		return err
	}
	c.add(p)
	// The predecessor listens until its successor is configured. If it hangs, revive retires it once it responds.
	if before != nil && !before.hangs.Load() {
		before.retire(ctx)
	}
	return nil
}

// add adds a running process, and watches it.
func (c *Proxy) add(p *peer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx == nil {
		p.close()
		return
	}
	ctx := c.ctx
	c.all = append(c.all, p)
	c.work.Go(func() { c.watch(ctx, p) })
}

// admit sends a process the node's credentials, and records the port on which its relay listens.
func (c *Proxy) admit(ctx context.Context, p *peer) error {
	if c.Admission == nil {
		return nil
	}
	a := c.Admission()
	c.mu.Lock()
	if c.relayPort > 0 { // other nodes know this port
		a.Port = c.relayPort
	}
	c.mu.Unlock()
	port, err := p.admit(ctx, a)
	if err != nil || p.retired.Load() { // the port of a retired process is no longer the relay's
		return err
	}
	c.mu.Lock()
	changed := c.relayPort != port
	c.relayPort = port
	c.mu.Unlock()
	if changed {
		c.Changed()
	}
	return nil
}

// End ends all proxy processes and their connections, and returns once they have ended. It kills
// those that hang. It must be called after Run has returned.
func (c *Proxy) End(ctx context.Context) error {
	var all []error
	for _, number := range c.numbers() {
		p := dial(c.Dir, number)
		if p.end(ctx) != nil {
			all = append(all, p.kill(context.WithoutCancel(ctx)))
		}
		p.close()
	}
	return errors.Join(append(all, os.RemoveAll(c.Dir))...)
}
