package lsp

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"runtime/debug"
	"sync"
	"time"

	"github.com/sourcegraph/jsonrpc2"

	"orch/playbooks/eval"
)

// Server is a language server for one editor.
type Server struct {
	// Check returns the errors and warnings of an evaluation: eval.Sandbox.Check.
	Check func(context.Context, eval.Unsaved) ([]eval.Diagnostic, error)
	// Program decides which packages can be loaded.
	Program eval.Program
	// LibraryDir has the files of the library, for editors to open. If it is empty,
	// editors can't open them.
	LibraryDir string
	// Quiet is how long a document must not change before it is checked; 0: 300 ms.
	Quiet time.Duration
	// Log receives internal errors; nil: they are dropped.
	Log io.Writer
}

// ErrNoShutdown is returned by Run if the editor left without asking for a shutdown.
var ErrNoShutdown = errors.New("the editor ended the connection without a shutdown")

// Run serves an editor until it exits or ctx ends.
func (o Server) Run(ctx context.Context, in io.Reader, out io.Writer) error {
	o.Quiet = cmp.Or(o.Quiet, 300*time.Millisecond)
	o.Log = cmp.Or(o.Log, io.Discard)
	ctx, cancel := context.WithCancel(ctx)
	s := newSession(ctx, o)
	defer s.running.Wait()
	defer cancel()
	logger := log.New(o.Log, "orch lsp: ", 0)
	stream := jsonrpc2.NewBufferedStream(pipe{in, out, ctx, s.inbox}, jsonrpc2.VSCodeObjectCodec{})
	s.conn = jsonrpc2.NewConn(ctx, stream, s.inbox, jsonrpc2.SetLogger(logger))
	defer s.conn.Close()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case r := <-s.inbox.requests:
			if r == nil || r.Method == "exit" {
				return s.exit()
			}
			s.serve(ctx, r)
		case f := <-s.events:
			s.protect("checking", f)
		case <-s.conn.DisconnectNotify(): // what came isn't of the protocol
			return ErrNoShutdown
		}
	}
}

func (s *session) exit() error {
	if s.phase != stopped {
		return ErrNoShutdown
	}
	return nil
}

// pipe is the connection to the editor. At the end of its input, it closes only once
// the session has answered all requests.
type pipe struct {
	io.Reader
	io.Writer
	ctx   context.Context
	inbox *inbox
}

// Read implements io.Reader.
func (p pipe) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b)
	if n == 0 && err != nil {
		select {
		case p.inbox.requests <- nil:
			<-p.ctx.Done()
		case <-p.ctx.Done():
		}
	}
	return n, err
}

// Close leaves the files open, as a read of standard input can't be interrupted.
func (pipe) Close() error { return nil }

// inbox queues what the editor sends, in order, and knows which requests it has
// cancelled since.
type inbox struct {
	requests chan *jsonrpc2.Request // nil at the end of the input

	mu      sync.Mutex
	waiting map[jsonrpc2.ID]bool // whether a queued request is cancelled
}

// Handle implements jsonrpc2.Handler.
func (b *inbox) Handle(ctx context.Context, _ *jsonrpc2.Conn, r *jsonrpc2.Request) {
	if r.Method == "$/cancelRequest" {
		var p struct {
			ID jsonrpc2.ID `json:"id"`
		}
		if r.Params != nil && json.Unmarshal(*r.Params, &p) == nil {
			b.mu.Lock()
			if _, ok := b.waiting[p.ID]; ok {
				b.waiting[p.ID] = true
			}
			b.mu.Unlock()
		}
		return
	}
	if !r.Notif {
		b.mu.Lock()
		b.waiting[r.ID] = false
		b.mu.Unlock()
	}
	select {
	case b.requests <- r:
	case <-ctx.Done():
	}
}

// take removes a request from those that wait, and reports whether it was cancelled.
func (b *inbox) take(id jsonrpc2.ID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer delete(b.waiting, id)
	return b.waiting[id]
}

// phase is where the connection is in the protocol's lifecycle.
type phase int

const (
	created phase = iota
	initialized
	stopped // after shutdown
)

// serve handles a request or notification.
func (s *session) serve(ctx context.Context, r *jsonrpc2.Request) {
	if r.Notif {
		if s.phase == initialized {
			_, _ = s.handle(r) // a notification has no answer
		}
		return
	}
	if s.inbox.take(r.ID) {
		s.fail(ctx, r, codeCancelled, "cancelled")
		return
	}
	isInitialize := r.Method == "initialize"
	switch {
	case s.phase == stopped, s.phase == initialized && isInitialize:
		s.fail(ctx, r, jsonrpc2.CodeInvalidRequest, "%s is not allowed now", r.Method)
		return
	case s.phase == created && !isInitialize:
		s.fail(ctx, r, codeNotInitialized, "%s must come after initialize", r.Method)
		return
	}
	result, err := s.handle(r)
	var known *jsonrpc2.Error
	switch {
	case errors.As(err, &known):
		s.fail(ctx, r, known.Code, "%s", known.Message)
	case err != nil:
		s.fail(ctx, r, codeFailed, "%v", err)
	default:
		_ = s.conn.Reply(ctx, r.ID, result) // if it fails, the connection ends
	}
}

func (s *session) fail(ctx context.Context, r *jsonrpc2.Request, code int64, format string, args ...any) {
	_ = s.conn.ReplyWithError(ctx, r.ID, &jsonrpc2.Error{Code: code, Message: fmt.Sprintf(format, args...)})
}

// handle calls the method of a request.
func (s *session) handle(r *jsonrpc2.Request) (result any, err error) {
	params := json.RawMessage("{}")
	if r.Params != nil {
		params = *r.Params
	}
	switch r.Method {
	case "initialize":
		return s.initialize(params)
	case "shutdown":
		s.phase = stopped
		return nil, nil
	}
	do, ok := methods[r.Method]
	if !ok {
		return nil, &jsonrpc2.Error{Code: jsonrpc2.CodeMethodNotFound, Message: "unknown method " + r.Method}
	}
	var p documentParams
	if err := json.Unmarshal(params, &p); err != nil {
		return nil, &jsonrpc2.Error{Code: jsonrpc2.CodeInvalidParams, Message: "invalid parameters of " + r.Method}
	}
	// This error only remains if the method panics.
	err = &jsonrpc2.Error{Code: jsonrpc2.CodeInternalError, Message: r.Method + " failed: see the log of the server"}
	s.protect(r.Method, func() { result, err = do(s, &p) })
	return result, err
}

// protect calls f, and logs a panic: it must not end the server.
func (s *session) protect(what string, f func()) {
	defer func() {
		if p := recover(); p != nil {
			fmt.Fprintf(s.Log, "orch lsp: %s: %v\n%s", what, p, debug.Stack())
		}
	}()
	f()
}

func (s *session) initialize(params json.RawMessage) (any, error) {
	var p initializeParams
	if err := json.Unmarshal(params, &p); err != nil {
		return nil, &jsonrpc2.Error{Code: jsonrpc2.CodeInvalidParams, Message: "invalid parameters of initialize"}
	}
	for _, f := range p.WorkspaceFolders {
		s.folders = append(s.folders, pathOf(f.URI))
	}
	if p.RootURI != "" && len(s.folders) == 0 {
		s.folders = append(s.folders, pathOf(p.RootURI))
	}
	s.watches = p.Capabilities.Workspace.DidChangeWatchedFiles.DynamicRegistration
	s.phase = initialized
	return capabilities, nil
}
