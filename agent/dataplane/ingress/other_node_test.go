package ingress

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"orch/agent/dataplane/relay"
	"orch/engine/api"
	"orch/engine/security/ca"
)

// otherNode is node "there", whose tasks the ingress reaches through a relay.
type otherNode struct {
	client *relay.Client

	mu    sync.Mutex
	tasks map[string]string // addresses, by id
	last  *sharedConn       // the newest connection
}

// sharedConn is a connection of the ingress that a test also asks whether it is quiet.
type sharedConn struct {
	relayConn
	mu        sync.Mutex
	isWatched bool // the ingress has called Quiet since its last write, so it will see what arrives
	isClosed  bool
}

type relayConn interface {
	net.Conn
	Quiet() bool
	CloseWrite() error
	IsLost() bool
}

func (c *sharedConn) Quiet() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isWatched = true
	return c.relayConn.Quiet()
}

func (c *sharedConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	c.isWatched = false
	c.mu.Unlock()
	return c.relayConn.Write(b)
}

func (c *sharedConn) Close() error {
	c.mu.Lock()
	c.isClosed = true
	c.mu.Unlock()
	return c.relayConn.Close()
}

// hasSeenData reports whether the ingress would find something to read, or has given up the connection. A relay's
// stream only starts to watch at a call of Quiet, which the test must not make in the ingress's place.
func (c *sharedConn) hasSeenData() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.isClosed || (c.isWatched && !c.relayConn.Quiet())
}

func newOtherNode(t testing.TB) *otherNode {
	authority, err := ca.New()
	if err != nil {
		t.Fatal(err)
	}
	wallet := func(id string) *ca.Wallet {
		w, err := authority.Wallet(ca.Subject{Role: ca.Agent, ID: id})
		if err != nil {
			t.Fatal(err)
		}
		return w
	}
	here, there := wallet("here"), wallet("there")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &otherNode{tasks: map[string]string{}}
	server := &relay.Server{
		TLS: there.PeerServer(), Logger: slog.New(slog.DiscardHandler),
		Peer: func(s *tls.ConnectionState) string { return there.Peer(s) },
		Lookup: func(task string, _ uint32) (string, bool) {
			r.mu.Lock()
			defer r.mu.Unlock()
			address, ok := r.tasks[task]
			return address, ok
		},
	}
	at := func(string) (string, bool) { return l.Addr().String(), true }
	r.client = &relay.Client{TLS: here.PeerClient, Address: at}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); _ = server.Serve(ctx, l) }()
	t.Cleanup(func() { cancel(); <-done; r.client.Close() })
	return r
}

// target moves a task to the other node, and returns its new target.
func (r *otherNode) target(t *api.Target) *api.Target {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tasks[t.TaskId] = t.Address
	return &api.Target{TaskId: t.TaskId, Version: t.Version, Node: "there", Port: 80}
}

// dial is a Publisher's Dial.
func (r *otherNode) dial(ctx context.Context, t *api.Target) (net.Conn, error) {
	c, err := r.client.Connect(ctx, "tcp", t.Node, t.TaskId, t.Port)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = &sharedConn{relayConn: c.(relayConn)}
	return r.last, nil
}

// awaitData returns once the newest connection has something to read from the task.
func (r *otherNode) awaitData(t testing.TB) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for !r.last.hasSeenData() {
		if ctx.Err() != nil {
			t.Fatal("no data arrived")
		}
	}
}
