package ingress

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// taskTLS is how a rule connects to its tasks over TLS. Nil stands for plain connections. Connections are kept under
// its identity, and new settings get a new one: so no request uses a connection that was verified by other settings.
type taskTLS struct {
	serial    uint64 // unique in this process
	rule      *api.Rule
	timeout   time.Duration // for a handshake
	config    *tls.Config
	protocols protocols
}

var taskTLSSerials atomic.Uint64

// taskTLSOf returns the settings of a rule, which may be nil. It returns before if they haven't changed.
func taskTLSOf(r *api.Rule, before *taskTLS, within time.Duration) *taskTLS {
	spec := r.GetTaskTls()
	if spec == nil {
		return nil
	}
	if before != nil && proto.Equal(spec, before.rule.TaskTls) &&
		slices.EqualFunc(r.TaskCas, before.rule.TaskCas, bytes.Equal) {
		return before
	}
	config := &tls.Config{ServerName: cmp.Or(spec.ServerName, r.Host), InsecureSkipVerify: spec.Insecure}
	if strings.HasPrefix(config.ServerName, "*") {
		// A wildcard names no server. Without a name, crypto/tls refuses to connect, unless nothing is verified.
		config.ServerName = ""
	}
	if spec.Ca != "" {
		config.RootCAs = x509.NewCertPool() // without a valid certificate, no task is trusted
		for _, der := range r.TaskCas {
			if c, err := x509.ParseCertificate(der); err == nil {
				config.RootCAs.AddCert(c)
			}
		}
	}
	return &taskTLS{serial: taskTLSSerials.Add(1), rule: r, timeout: within, config: config}
}

// handshakeError is why a task that was reached can't be talked to over TLS.
type handshakeError struct{ why string }

// Error implements error.
func (e handshakeError) Error() string { return e.why }

// failure returns the failure of the task.
func (e handshakeError) failure(task string) *failure {
	return &failure{
		task: task, problem: "failed the TLS handshake: " + e.why, status: http.StatusBadGateway, kind: noHandshake,
	}
}

// handshake starts TLS on a connection to a task, and offers these protocols. If it fails, it closes the connection.
func (s *taskTLS) handshake(ctx context.Context, c net.Conn, protocols ...string) (*tls.Conn, error) {
	config := s.config.Clone()
	config.NextProtos = protocols
	limited, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	secure := tls.Client(c, config)
	err := secure.HandshakeContext(limited)
	if err == nil {
		return secure, nil
	}
	c.Close()
	if ctx.Err() != nil {
		return nil, err // not the task's fault
	}
	return nil, handshakeError{s.explain(err)}
}

// explain says why a handshake has failed, and what to do.
func (s *taskTLS) explain(err error) string {
	var plain tls.RecordHeaderError
	var unknown x509.UnknownAuthorityError
	var name x509.HostnameError
	why := strings.TrimPrefix(errnoText(err), "tls: failed to verify certificate: x509: ")
	switch ca := s.rule.TaskTls.Ca; {
	case errors.Is(err, context.DeadlineExceeded):
		return "it timed out"
	case errors.As(err, &plain):
		return "the port doesn't serve TLS; remove task_tls, or route to the port that does"
	case errors.As(err, &name):
		return why + "; set task_tls(server_name = ...)"
	case !errors.As(err, &unknown):
		return why
	case ca == "":
		return why + "; set task_tls(ca = ...)"
	case s.config.RootCAs.Equal(x509.NewCertPool()):
		return fmt.Sprintf("secret %q has no certificate in PEM format", ca)
	default:
		return fmt.Sprintf("%s; add its CA to secret %q", why, ca)
	}
}

// http1 turns a connection to a task into one for HTTP/1 over TLS.
func (s *taskTLS) http1(ctx context.Context, c net.Conn) (net.Conn, error) {
	below := &belowTLS{Conn: c, quiet: func() bool { return false }}
	switch c := c.(type) {
	case *net.TCPConn:
		p := newPeek(c)
		below.quiet = func() bool { return !p.isReadable() }
	case interface{ Quiet() bool }:
		below.quiet = c.Quiet
	}
	secure, err := s.handshake(ctx, below, "http/1.1")
	if err != nil {
		return nil, err
	}
	return &taskConn{secure, below}, nil
}

// taskConn is a TLS connection to a task, for HTTP/1.
type taskConn struct {
	*tls.Conn
	below *belowTLS
}

// belowTLS is the connection under a taskConn.
type belowTLS struct {
	net.Conn
	quiet   func() bool // reports whether a Read would wait
	polling bool        // a Read that would wait fails instead
}

// Read implements net.Conn.
func (c *belowTLS) Read(p []byte) (int, error) {
	if c.polling && c.quiet() {
		return 0, os.ErrDeadlineExceeded // after which a tls.Conn can be read again
	}
	return c.Conn.Read(p)
}

// Quiet reports whether there is nothing to read. Only a read shows that: crypto/tls may have buffered data, and what
// has arrived may be just a session ticket.
func (c *taskConn) Quiet() bool {
	c.below.polling = true
	defer func() { c.below.polling = false }()
	n, err := c.Read(make([]byte, 1))
	return n == 0 && errors.Is(err, os.ErrDeadlineExceeded)
}

// Close implements net.Conn. It sends no alert, as that would wait for a task that doesn't read.
func (c *taskConn) Close() error { return c.below.Close() }

// CloseWrite ends the stream to the task, and that half of the connection.
func (c *taskConn) CloseWrite() error {
	err := c.Conn.CloseWrite()
	if half, ok := c.below.Conn.(interface{ CloseWrite() error }); ok {
		err = errors.Join(err, half.CloseWrite())
	}
	return err
}

// offersHTTP2 reports whether a task chooses HTTP/2 in the handshake (RFC 9113, section 3.2).
func (s *taskTLS) offersHTTP2(ctx context.Context, c net.Conn) (bool, error) {
	secure, err := s.handshake(ctx, c, "h2", "http/1.1")
	return err == nil && secure.ConnectionState().NegotiatedProtocol == "h2", err
}

// taskTLSKey is for the *taskTLS with which to connect to a target.
type taskTLSKey struct{}

// dialTLS connects to a task for HTTP/2 over TLS.
func (two *http2) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := two.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	secure, err := ctx.Value(taskTLSKey{}).(*taskTLS).handshake(ctx, c, "h2")
	if err != nil {
		return nil, dialError{err}
	}
	if secure.ConnectionState().NegotiatedProtocol != "h2" {
		c.Close()
		return nil, dialError{handshakeError{"it doesn't offer HTTP/2"}}
	}
	return secure, nil
}

// requestFor returns a copy of an HTTP/2 request for a target, which ctx names. As in taskURL, the made-up host name
// only keeps the connections of different tasks, ports and TLS settings apart.
func (b *backend) requestFor(ctx context.Context, r *http.Request, target *api.Target) *http.Request {
	s := b.taskTLS.Load()
	if s == nil {
		return withHost(r, ctx, fmt.Sprintf("%x.%d.task", target.TaskId, target.Port))
	}
	ctx = context.WithValue(ctx, taskTLSKey{}, s)
	r = withHost(r, ctx, fmt.Sprintf("%x.%d.%d.task", target.TaskId, target.Port, s.serial))
	r.URL.Scheme = "https"
	return r
}
