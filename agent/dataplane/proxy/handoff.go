package proxy

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"orch/agent/dataplane/sockets"
	"orch/internal/unixsocket"
)

// This file passes the listening sockets from a proxy process to its successor.

// handoffTimeout is how long the previous process has to send its listening sockets.
const handoffTimeout = 3 * time.Second

// takeOver receives the listening sockets of the previous process. If that hangs, they are copied
// from it: it keeps its open connections, and may go on with them later.
func (p *process) takeOver(ctx context.Context, dir string, before int) error {
	handoff, cancel := context.WithTimeout(ctx, handoffTimeout)
	defer cancel()
	c, err := unixsocket.Dial(handoff, "unixpacket", dir, handoffSocket(before))
	if err != nil {
		return err
	}
	from := c.(*net.UnixConn)
	defer from.Close()
	pid, err := sockets.Owner(from)
	if err != nil {
		return err
	}
	defer context.AfterFunc(handoff, func() { _ = from.SetDeadline(time.Unix(1, 0)) })()
	err = p.sockets.Take(from)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if handoff.Err() == nil {
		return err // the previous process has responded in time
	}
	if err := p.sockets.Copy(pid); err != nil {
		return fmt.Errorf("process %d hangs, and its sockets can't be copied: %w; "+
			"`kill -9 %[1]d` frees its ports and closes its connections", pid, err)
	}
	return nil
}

// serveHandoffs sends the listening sockets to every successor that connects.
func (p *process) serveHandoffs(ctx context.Context, l net.Listener) {
	defer context.AfterFunc(ctx, func() { l.Close() })()
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		p.meshRelay.saveState()
		_ = c.SetDeadline(time.Now().Add(requestTimeout)) // a successor that hangs doesn't block others
		if err := p.sockets.Give(c.(*net.UnixConn)); err != nil {
			p.log.Warn("cannot send the listening sockets to a successor", "error", err)
		}
		c.Close()
	}
}

// retire stops listening, and ends the process once no connection is left.
func (p *process) retire() {
	p.mu.Lock()
	wasRetired := p.retired
	p.retired = true
	ctx := p.ctx
	p.mu.Unlock()
	if wasRetired {
		return
	}
	go func() { // ends at the latest with the process
		var all sync.WaitGroup
		all.Go(p.ports.Retire)
		all.Go(p.names.Retire)
		all.Go(func() { p.relay.Retire(ctx) })
		p.meshRelay.end()
		all.Wait()
		p.end()
	}()
}
