// Package relay forwards connections from one node's ingress to tasks on another, wherever the
// tasks listen there. Each connection is a stream of one HTTP/2 connection between the two
// nodes, with mutual TLS by their certificates. A stream needs no handshake, and ends like a
// TCP connection: each direction by itself, or both by a reset.
package relay

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"orch/agent/dataplane/transparent"
)

const (
	// taskDialTimeout is how long connecting to a local task may take.
	taskDialTimeout = 2 * time.Second
	// connectTimeout is how long the kernel of another host has to accept a connection.
	connectTimeout = 1500 * time.Millisecond
	// Sizes of frames and receive buffers in bytes: large responses need few round trips.
	frame      = 256 << 10
	perStream  = 2 << 20
	perPeer    = 16 << 20
	maxStreams = 1 << 20 // streams of a peer
	// A peer that is silent for silentAfter is pinged, and disconnected after another pingTimeout.
	silentAfter = 2 * time.Second
	pingTimeout = 2 * time.Second
)

// clientHeader has the address of the client of a port that keeps it, and otherwise noClient. Nodes of 0.1.0 don't send
// it, so their connections may come from any client.
const clientHeader, noClient = "Orch-Client", "none"

func http2() *http.HTTP2Config {
	return &http.HTTP2Config{
		MaxReadFrameSize: frame, MaxReceiveBufferPerStream: perStream, MaxReceiveBufferPerConnection: perPeer,
		MaxConcurrentStreams: maxStreams, SendPingTimeout: silentAfter, PingTimeout: pingTimeout,
	}
}

// Server connects other nodes to the tasks on this one.
type Server struct {
	TLS *tls.Config
	// Peer returns the node at the other end, or "" to refuse it.
	Peer func(*tls.ConnectionState) (node string)
	// Lookup returns the address of a task that other nodes may connect to.
	Lookup func(task string, port uint32) (address string, ok bool)
	// Transparent, if set, returns the address of a task for the client of a published port, and the source address to
	// connect from. ok is false unless the port keeps its clients' addresses. client is invalid if it isn't known.
	Transparent func(task string, port uint32, client netip.Addr) (address string, source netip.Addr, ok bool)
	// Agent connects the bulk connection of another node to this node's agent.
	Agent func(ctx context.Context, node string) (net.Conn, error)
	// Moved is called when another node tells the new address of its engine.
	Moved  func(node, address string)
	Logger *slog.Logger

	mu     sync.Mutex
	server *http.Server
}

// Serve serves connections from l until ctx ends, and then closes them.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	server := &http.Server{
		Handler: http.HandlerFunc(s.serve), TLSConfig: s.TLS, HTTP2: http2(), ReadHeaderTimeout: nodeDialTimeout,
		ErrorLog: slog.NewLogLogger(s.Logger.Handler(), slog.LevelDebug),
	}
	s.mu.Lock()
	s.server = server
	s.mu.Unlock()
	defer context.AfterFunc(ctx, func() { server.Close() })()
	err := server.ServeTLS(l, "", "")
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// Retire stops listening, and makes other nodes use a new connection for their next streams.
// It returns once the open streams have ended, or ctx.
func (s *Server) Retire(ctx context.Context) {
	s.mu.Lock()
	server := s.server
	s.mu.Unlock()
	if server != nil {
		_ = server.Shutdown(ctx)
	}
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	node := s.Peer(r.TLS)
	if node == "" {
		// The connection may be older than the peer's certificate. It ends once its open streams have.
		w.Header().Set("Connection", "close")
		http.Error(w, "only nodes of this cluster may connect", http.StatusForbidden)
		return
	}
	switch r.URL.Path {
	case bulkPath:
		s.serveBulk(w, r, node)
	case movedPath:
		s.serveMoved(w, r, node)
	default:
		s.serveTask(w, r)
	}
}

// serveTask connects a stream to the task that its path names.
func (s *Server) serveTask(w http.ResponseWriter, r *http.Request) {
	network, task, port, ok := parse(r.URL.Path)
	address, known := s.Lookup(task, port)
	if !ok || !known {
		http.Error(w, fmt.Sprintf("no task %q listens on %d here", task, port), http.StatusNotFound)
		return
	}
	var source netip.Addr
	if text := r.Header.Get(clientHeader); text != noClient && s.Transparent != nil {
		client, _ := netip.ParseAddr(text) // invalid if the header is missing, see clientHeader
		if to, from, ok := s.Transparent(task, port, client); ok {
			address, source = to, from
		}
	}
	ctx, cancel := context.WithTimeout(r.Context(), taskDialTimeout)
	c, err := transparent.Dial(ctx, network, address, source)
	cancel()
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer c.Close()
	defer context.AfterFunc(r.Context(), func() { c.Close() })() // if the other end gives up
	w.WriteHeader(http.StatusOK)
	control := http.NewResponseController(w)
	if control.Flush() != nil {
		return
	}
	if network == "udp" {
		forwardDatagrams(w, r, control, c)
		return
	}
	forwardTCP(pieces{w, control}, r, c)
}

// forwardTCP copies between a stream and a task's connection until both directions have ended.
func forwardTCP(out pieces, r *http.Request, c net.Conn) {
	sent := make(chan error, 1)
	go func() { // ends with the request's body, or with the task's connection
		_, err := io.Copy(c, r.Body)
		if err == nil {
			err = c.(*net.TCPConn).CloseWrite()
		}
		sent <- err
	}()
	_, err := io.Copy(out, c)
	if err == nil {
		_, err = out.Write(nil) // the empty piece
	}
	if err != nil {
		r.Body.Close()
		<-sent
		panic(http.ErrAbortHandler) // resets the stream, so that the other end sees an error instead of an end
	}
	// The task has sent everything, and the other end knows. Wait for what the other end still sends, until it ends
	// the stream or goes away.
	if <-sent != nil {
		panic(http.ErrAbortHandler)
	}
}

// pieces sends each write at once as a piece: its length, 4 bytes big-endian, and the data. An
// empty piece ends the direction, as an HTTP/2 server can't end its response and still read
// the request.
type pieces struct {
	w       io.Writer
	control *http.ResponseController
}

func (p pieces) Write(b []byte) (int, error) {
	var size [4]byte
	binary.BigEndian.PutUint32(size[:], uint32(len(b)))
	if _, err := p.w.Write(size[:]); err != nil {
		return 0, err
	}
	n, err := p.w.Write(b)
	if err == nil {
		err = p.control.Flush()
	}
	return n, err
}

func path(network, task string, port uint32) string {
	return "/" + network + "/" + strconv.FormatUint(uint64(port), 10) + "/" + task
}

func parse(path string) (network, task string, port uint32, ok bool) {
	parts := strings.SplitN(path, "/", 4)
	if len(parts) != 4 {
		return "", "", 0, false
	}
	if parts[1] != "tcp" && parts[1] != "udp" {
		return "", "", 0, false
	}
	n, err := strconv.ParseUint(parts[2], 10, 16)
	return parts[1], parts[3], uint32(n), err == nil
}

var errClosed = errors.New("the connection is closed")
