package ingress

import (
	"bytes"
	"context"
	"io"
	"maps"
	"net"
	"slices"
	"sync"

	"orch/engine/api"
)

// protocols determines which tasks speak HTTP/2, by trying each once. It is safe for
// concurrent use.
type protocols struct {
	mu    sync.Mutex
	http2 map[string]bool // by task
}

// greeting starts the connection of an HTTP/2 client: its preface and an empty SETTINGS frame
// (RFC 9113, section 3.4). A server answers with its own SETTINGS.
var greeting = append(bytes.Clone(preface), "SM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"...)

const settingsFrame = 4

// supportsHTTP2 reports whether a task gets a request for this URI over HTTP/2.
func (b *backend) supportsHTTP2(ctx context.Context, target *api.Target, uri string) (bool, error) {
	if hasBarePercent(uri) {
		return false, nil // a task in Go would reset the stream, which counts as its failure
	}
	p, secure := &b.protocols, b.taskTLS.Load()
	if secure != nil {
		p = &secure.protocols // so tasks are probed again when the TLS settings change
	}
	p.mu.Lock()
	hasHTTP2, isKnown := p.http2[target.TaskId]
	p.mu.Unlock()
	if isKnown {
		return hasHTTP2, nil
	}
	c, err := b.reach(ctx, target)
	if err != nil {
		return false, unreachable(target, err)
	}
	defer c.Close()
	if secure != nil {
		hasHTTP2, err = secure.offersHTTP2(ctx, c)
		if err != nil {
			return false, unreachable(target, err)
		}
	} else {
		hasHTTP2, isKnown = probeHTTP2(ctx, c)
		if !isKnown {
			return true, nil // the task is too slow: this request tries HTTP/2, and the next one probes again
		}
	}
	b.remember(p, target.TaskId, hasHTTP2)
	return hasHTTP2, nil
}

// probeHTTP2 greets a task without TLS. One that only speaks HTTP/1 responds with an error, or closes the connection.
func probeHTTP2(ctx context.Context, c net.Conn) (hasHTTP2, isKnown bool) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	head := make([]byte, 4) // a frame's length and type
	_, err := c.Write(greeting)
	if err == nil {
		_, err = io.ReadFull(c, head)
	}
	if ctx.Err() != nil {
		return false, false
	}
	return err == nil && head[3] == settingsFrame, true
}

// remember records a task's protocol, and removes tasks that are no longer targets.
func (b *backend) remember(p *protocols, task string, http2 bool) {
	b.mu.Lock()
	targets := b.targets
	b.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.http2, func(id string, _ bool) bool {
		return !slices.ContainsFunc(targets, func(t *api.Target) bool { return t.TaskId == id })
	})
	if p.http2 == nil {
		p.http2 = map[string]bool{}
	}
	p.http2[task] = http2
}
