package proxy

import (
	"context"
	"encoding/base64"
	"errors"
	"log/slog"
	"net"
	"os"
	"strconv"
	"sync"

	"orch/agent/dataplane/meshrelay"
	"orch/agent/dataplane/sockets"
)

// forwarder runs the mesh relay from when it is first needed.
type forwarder struct {
	sockets *sockets.Set
	log     *slog.Logger
	file    string // state for a successor

	mu      sync.Mutex
	relay   *meshrelay.Relay // nil: not needed yet
	port    uint32           // UDP port to listen on; 0: not known yet
	conn    *net.UDPConn
	ended   bool
	problem string // why it doesn't listen
}

const meshRelayDown = "the mesh relay for nodes behind NAT is down: "

// serve replaces the nodes to forward between, by their public keys in base64, and the UDP port.
// A failure is logged and retried.
func (f *forwarder) serve(ctx context.Context, port uint32, keys []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	isNeeded := f.relay != nil || len(keys) > 0 // one that runs has to learn that no nodes are left
	if f.ended || !isNeeded {
		return
	}
	if f.relay == nil {
		f.relay = meshrelay.New()
	}
	var all []meshrelay.Key
	for _, text := range keys {
		if b, err := base64.StdEncoding.DecodeString(text); err == nil && len(b) == len(meshrelay.Key{}) {
			all = append(all, meshrelay.Key(b))
		}
	}
	f.relay.Serve(all)
	f.port = port
	f.listen(ctx)
}

// retry tries to listen again, if that has failed.
func (f *forwarder) retry(ctx context.Context) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.listen(ctx)
}

// listen starts to listen if it should and doesn't yet; f.mu is held.
func (f *forwarder) listen(ctx context.Context) {
	if f.ended || f.conn != nil || f.port == 0 {
		return
	}
	conn, err := f.sockets.ListenPacket(ctx, "udp", ":"+strconv.FormatUint(uint64(f.port), 10), false)
	if err != nil {
		if text := meshRelayDown + err.Error(); text != f.problem {
			f.problem = text
			f.log.Error("cannot start the mesh relay for nodes behind NAT; retrying", "error", err)
		}
		return
	}
	f.problem, f.conn = "", conn
	go f.forward(ctx, conn)
}

// forward forwards datagrams until conn is closed or ctx ends. After a failure, retry listens on another socket.
func (f *forwarder) forward(ctx context.Context, conn *net.UDPConn) {
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	err := f.relay.Run(conn)
	conn.Close()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended || ctx.Err() != nil {
		return
	}
	f.conn, f.problem = nil, meshRelayDown+err.Error()
	f.log.Error("the mesh relay for nodes behind NAT failed; restarting it", "error", err)
}

// trouble returns why the mesh relay is down, or "" if it isn't.
func (f *forwarder) trouble() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.problem
}

// end stops listening for good, because the successor reads from the same socket.
func (f *forwarder) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ended = true
	if f.conn != nil {
		f.conn.Close()
	}
}

// saveState saves the relay's state for a successor.
func (f *forwarder) saveState() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.relay == nil {
		return
	}
	text, err := f.relay.Known()
	if err == nil {
		err = os.WriteFile(f.file, text, 0o600)
	}
	if err != nil {
		f.log.Warn("nodes behind NAT need new handshakes", "error", err)
	}
}

// loadState loads the state of the previous process, if it has left any.
func (f *forwarder) loadState() {
	text, err := os.ReadFile(f.file)
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.relay = meshrelay.New()
	if err == nil {
		err = errors.Join(f.relay.Learn(text), os.Remove(f.file))
	}
	if err != nil {
		f.log.Warn("nodes behind NAT need new handshakes", "error", err)
	}
}
