package relay

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"orch/agent/dataplane/transparent"
)

// Client connects to tasks on other nodes. It is safe for concurrent use.
type Client struct {
	// TLS returns the configuration for connecting to a node.
	TLS func(node string) *tls.Config
	// Address returns the current address of a node's relay.
	Address func(node string) (address string, ok bool)

	once      sync.Once
	transport *http.Transport
	ctx       context.Context // ends with Close
	end       context.CancelFunc

	mu    sync.Mutex
	links map[string]*link // by node
}

func (c *Client) init() {
	c.once.Do(func() {
		c.transport = &http.Transport{
			ForceAttemptHTTP2: true, HTTP2: http2(), Protocols: new(http.Protocols), DisableCompression: true,
			DialTLSContext: c.dial, IdleConnTimeout: 5 * time.Minute,
		}
		c.transport.Protocols.SetHTTP2(true)
		c.ctx, c.end = context.WithCancel(context.Background())
		c.links = map[string]*link{}
	})
}

// link returns the link to a node.
func (c *Client) link(node string) (*link, error) {
	c.init()
	if _, ok := c.Address(node); !ok {
		return nil, unknownNodeError(node)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.links[node]
	if l == nil {
		l = &link{dial: func() (*http.ClientConn, error) {
			ctx, cancel := context.WithTimeout(c.ctx, nodeDialTimeout)
			defer cancel()
			// The port is a placeholder, as Client.dial looks up the node's address.
			return c.transport.NewClientConn(ctx, "https", net.JoinHostPort(node, "443"))
		}}
		c.links[node] = l
	}
	return l, nil
}

func unknownNodeError(node string) error {
	return fmt.Errorf("the address of node %q is unknown", node)
}

// dial connects to a node, whose id is the host in hostport.
func (c *Client) dial(ctx context.Context, network, hostport string) (net.Conn, error) {
	node, _, err := net.SplitHostPort(hostport)
	if err != nil {
		return nil, err
	}
	address, ok := c.Address(node)
	if !ok {
		return nil, unknownNodeError(node)
	}
	// The kernel's keepalives detect a host that dies during the handshake; a slow process gets more time.
	d := net.Dialer{Timeout: connectTimeout, KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: silentAfter, Interval: silentAfter / 2, Count: 2,
	}}
	config := c.TLS(node).Clone()
	if verify := config.VerifyConnection; verify != nil {
		config.VerifyConnection = func(s tls.ConnectionState) error {
			if err := verify(s); err != nil {
				return fmt.Errorf("%w: %w", ErrRefused, err)
			}
			return nil
		}
	}
	return (&tls.Dialer{NetDialer: &d, Config: config}).DialContext(ctx, network, address)
}

// ErrRefused means that a relay was reached, but one side doesn't accept the other's identity.
var ErrRefused = errors.New("refused")

// refusal returns the error of a response with which a relay refuses this node, or nil.
func refusal(response *http.Response) error {
	if response.StatusCode != http.StatusForbidden {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrRefused, errorText(response))
}

// errorText reads the message in the body of a relay's error response.
func errorText(response *http.Response) string {
	const maxBytes = 1000
	text, _ := io.ReadAll(io.LimitReader(response.Body, maxBytes))
	return strings.TrimSpace(string(text))
}

// Close closes all connections. The client can't be used afterwards.
func (c *Client) Close() {
	c.init()
	c.end()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.links {
		l.close()
	}
}

// Try returns an error if a node's relay can't be reached, or refuses this node.
func (c *Client) Try(ctx context.Context, node string) error {
	response, wasReused, err := c.openStream(ctx, ctx, node, path("tcp", "", 0), nil)
	if err != nil && wasReused && ctx.Err() == nil { // as in Connect
		response, _, err = c.openStream(ctx, ctx, node, path("tcp", "", 0), nil)
	}
	if err != nil {
		return err
	}
	response.Body.Close()
	return nil // the expected answer is that there is no such task
}

// Connect opens a connection to a port of a task on a node. ctx only bounds the opening.
// The connection has a CloseWrite method, which ends one direction, but doesn't support
// deadlines. With network "udp" each Read and Write is a datagram. The node is told the client that ctx
// has, see transparent.WithClient.
func (c *Client) Connect(ctx context.Context, network, node, task string, port uint32) (net.Conn, error) {
	stream, wasReused, err := c.connect(ctx, network, node, task, port)
	if err != nil && wasReused && ctx.Err() == nil { // the other relay may have restarted, or this certificate changed
		stream, _, err = c.connect(ctx, network, node, task, port)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot reach %q on port %d: %w", task, port, err)
	}
	if network == "udp" {
		return datagramConn{stream}, nil
	}
	return stream, nil
}

// connect is Connect without a retry. wasReused reports whether it failed on an existing connection to the node.
func (c *Client) connect(
	ctx context.Context, network, node, task string, port uint32,
) (stream *conn, wasReused bool, err error) {
	// The stream outlives ctx, which can only cancel it while it is being opened.
	during, cancel := context.WithCancel(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, cancel)
	r, w := io.Pipe()
	response, wasReused, err := c.openStream(ctx, during, node, path(network, task, port), r)
	wasCanceled := !detach() // then the stream is unusable, even if the response has just arrived
	if wasCanceled && !errors.Is(err, ctx.Err()) {
		if err == nil {
			response.Body.Close()
		}
		err = ctx.Err()
	}
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("node %q: %s", node, errorText(response))
		response.Body.Close()
		wasReused = false // the node has responded, so a new connection wouldn't help
	}
	if err != nil {
		cancel()
		w.CloseWithError(err)
		return nil, wasReused, err
	}
	return &conn{from: response.Body, to: w, cancel: cancel, node: node}, false, nil
}

// openStream opens a stream that lasts at most as long as during. ctx bounds the wait for the connection to the
// node. wasReused reports whether that connection existed before, so that a new one may help after an error.
func (c *Client) openStream(
	ctx, during context.Context, node, path string, body io.ReadCloser,
) (response *http.Response, wasReused bool, err error) {
	l, err := c.link(node)
	if err != nil {
		return nil, false, err
	}
	if err := l.enter(); err != nil {
		return nil, false, err
	}
	defer l.leave()
	conn, wasReused, err := l.take(ctx)
	if err != nil {
		return nil, false, err
	}
	to := &url.URL{Scheme: "https", Host: node, Path: path}
	request := &http.Request{Method: http.MethodPost, URL: to, Header: http.Header{clientHeader: {noClient}}}
	if client, ok := transparent.Client(ctx); ok {
		request.Header.Set(clientHeader, client.String())
	}
	if body != nil {
		request.Body, request.ContentLength = body, -1
	}
	response, err = conn.RoundTrip(request.WithContext(during))
	if err != nil {
		if during.Err() == nil { // a cancelled request doesn't mean that the connection is bad
			l.failed(conn, err)
		}
		return nil, wasReused, err
	}
	if err := refusal(response); err != nil {
		// A connection presents the certificate that it was opened with, which may have been replaced since.
		response.Body.Close()
		l.drop(conn, err)
		return nil, wasReused, err
	}
	l.answered()
	response.Body = linkBody{response.Body, conn}
	return response, wasReused, nil
}
