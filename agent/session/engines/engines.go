// Package engines calls the image service of whichever engine answers. Unlike a session, these calls need no leader.
// All methods may be called concurrently.
package engines

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// Client is the image service of one engine.
type Client = apiconnect.ImageServiceClient

// Set is the engines of a cluster.
type Set struct {
	HTTP      *http.Client
	Addresses func() []string // host:port of the known engines
	Timeout   time.Duration   // of each attempt of Call; 0: 10 seconds
}

const (
	dialTimeout = 3 * time.Second
	callTimeout = 10 * time.Second
	// idleTimeout is short, so that connections don't outlive the certificate that they were opened with.
	idleTimeout = 5 * time.Second
	// responseSize bounds a response, in bytes.
	responseSize = 16 << 20
	// window is how many bytes of a layer may wait for Docker.
	window = 2 << 20
)

// New returns a Set with connections of its own, so that layers never delay the heartbeats of a session.
func New(config *tls.Config, addresses func() []string) *Set {
	transport := &http.Transport{
		TLSClientConfig: config.Clone(), ForceAttemptHTTP2: true, IdleConnTimeout: idleTimeout,
		DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext, TLSHandshakeTimeout: callTimeout,
		// When an engine's host dies, nothing else closes the connection.
		HTTP2: &http.HTTP2Config{
			SendPingTimeout: idleTimeout, PingTimeout: callTimeout, MaxReceiveBufferPerStream: window,
		},
	}
	return &Set{HTTP: &http.Client{Transport: transport}, Addresses: addresses}
}

// At returns the client for the engine at host:port.
func (s *Set) At(address string) Client { return newClient(s.HTTP, address) }

// Watched is like At, but calls heard whenever a part of a response is read. On a slow link, that shows progress long
// before a message is complete.
func (s *Set) Watched(address string, heard func()) Client {
	return newClient(watched{s.HTTP, heard}, address)
}

type watched struct {
	client *http.Client
	heard  func()
}

func (w watched) Do(r *http.Request) (*http.Response, error) {
	response, err := w.client.Do(r)
	if err == nil {
		response.Body = watchedBody{response.Body, w.heard}
	}
	return response, err
}

type watchedBody struct {
	io.ReadCloser
	heard func()
}

func (b watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 {
		b.heard()
	}
	return n, err
}

func newClient(client connect.HTTPClient, address string) Client {
	// Layers are compressed already.
	return apiconnect.NewImageServiceClient(client, "https://"+address,
		connect.WithGRPC(), connect.WithAcceptCompression("gzip", nil, nil), connect.WithReadMaxBytes(responseSize))
}

// Shuffled returns the engines' addresses in a random order, which spreads the nodes over them.
func (s *Set) Shuffled() []string {
	all := slices.Clone(s.Addresses())
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// Call calls one engine after another until call succeeds, each for at most Timeout. If an engine names the leader,
// that is next. If all fail, it returns their Failures.
func (s *Set) Call(ctx context.Context, call func(context.Context, Client) error) error {
	timeout := cmp.Or(s.Timeout, callTimeout)
	var failed Failures
	for untried := s.Shuffled(); len(untried) > 0; {
		address := untried[0]
		untried = untried[1:]
		if failed.has(address) {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, timeout)
		err := call(attempt, s.At(address))
		cancel()
		if err == nil {
			return nil
		} else if ctx.Err() != nil {
			return ctx.Err()
		}
		failed = append(failed, Failure{address, err})
		if refused := new(connect.Error); errors.As(err, &refused) && refused.Meta().Get(api.LeaderHeader) != "" {
			untried = slices.Insert(untried, 0, refused.Meta().Get(api.LeaderHeader))
		}
	}
	return failed
}

// Failure is the error of one engine.
type Failure struct {
	Address string
	Err     error
}

// Failures is the error of a request that has failed at every engine. It is empty if no engine is known.
type Failures []Failure

// Error lists the engines' reasons, sorted by address.
func (f Failures) Error() string {
	if len(f) == 0 {
		return "no engine's address is known"
	}
	var all []string
	for _, one := range f {
		reason := one.Err.Error()
		if refused := new(connect.Error); errors.As(one.Err, &refused) && refused.Message() != "" {
			reason = refused.Message()
		}
		all = append(all, fmt.Sprintf("engine %s: %s", one.Address, reason))
	}
	slices.Sort(all)
	return strings.Join(all, "; ")
}

// All reports whether there was an engine, and each has failed with one of the codes.
func (f Failures) All(codes ...connect.Code) bool {
	return len(f) > 0 &&
		!slices.ContainsFunc(f, func(one Failure) bool { return !slices.Contains(codes, connect.CodeOf(one.Err)) })
}

func (f Failures) has(address string) bool {
	return slices.ContainsFunc(f, func(one Failure) bool { return one.Address == address })
}
