package ingress

import (
	"bytes"
	"context"
	"io"
	"maps"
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
	p, secure := &b.protocols, b.secure.Load()
	if secure != nil {
		p = &secure.protocols
	}
	p.mu.Lock()
	is, known := p.http2[target.TaskId]
	p.mu.Unlock()
	if known {
		return is, nil
	}
	c, err := b.reach(ctx, target)
	if err != nil {
		return false, unreachable(target, err)
	}
	defer c.Close()
	if secure != nil {
		if is, err = secure.offersHTTP2(ctx, c); err != nil {
			return false, unreachable(target, err)
		}
		b.remember(p, target.TaskId, is)
		return is, nil
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	head := make([]byte, 4) // a frame's length and type
	if _, err = c.Write(greeting); err == nil {
		_, err = io.ReadFull(c, head)
	}
	if ctx.Err() != nil {
		return true, nil // unknown, as the task is too slow: the request itself will show
	}
	is = err == nil && head[3] == settingsFrame
	b.remember(p, target.TaskId, is)
	return is, nil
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
