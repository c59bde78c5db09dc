package docker

import (
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/docker/docker/api/types"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/client"

	"orch/internal/lazyregexp"
)

// These limit how long Docker may be silent. They are a last resort: callers that can't wait so long set a deadline.
const (
	callTimeout = 5 * time.Minute
	dataTimeout = time.Hour // for work that grows with the size of an image, a volume or a log
	noTimeout   = time.Duration(math.MaxInt64)
)

var (
	containerCall = lazyregexp.New(`/containers/[^/]+/(\w+)$`)
	dataCall      = lazyregexp.New(
		`/containers/(create|[^/]+/(start|archive|logs|wait))$|/images/(create|load|get)$`)
	// workCall matches what only a working daemon completes. It answers most other calls even if containerd hangs.
	workCall = lazyregexp.New(`/(containers|networks)/(create|[^/]+/(start|stop))$`)
)

// timeoutOf returns how long Docker may be silent during a request.
func timeoutOf(q *http.Request) time.Duration {
	if m := containerCall.FindStringSubmatch(q.URL.Path); m != nil {
		call, query := m[1], q.URL.Query()
		followsLog := call == "logs" && query.Has("follow")
		waitsForExit := call == "wait" && query.Get("condition") != string(container.WaitConditionRemoved)
		if followsLog || waitsForExit {
			return noTimeout // it lasts as long as the task
		}
		if call == "stop" { // Docker only responds once the container has ended
			grace, _ := strconv.ParseInt(query.Get("t"), 10, 32)
			return time.Duration(grace)*time.Second + callTimeout
		}
	}
	if q.Method == http.MethodDelete || dataCall.MatchString(q.URL.Path) {
		return dataTimeout
	}
	return callTimeout
}

// silenceError is the error of a call that has timed out. Its text makes it a host fault.
type silenceError struct {
	host    string
	timeout time.Duration
}

func (e silenceError) Error() string {
	return fmt.Sprintf("Docker does not answer at %s: it was silent for %s", e.host, e.timeout)
}

// limitedClient is a client of Docker whose calls fail if the daemon is silent for too long.
type limitedClient struct{ *client.Client }

func newClient(work *atomic.Uint64, opts ...client.Opt) (limitedClient, error) {
	c, err := client.NewClientWithOpts(opts...)
	if err != nil {
		return limitedClient{}, err
	}
	// The transport is wrapped afterward, because the client only configures and closes an *http.Transport.
	h := c.HTTPClient()
	h.Transport = limitedTransport{h.Transport, c.DaemonHost(), work}
	return limitedClient{c}, client.WithHTTPClient(h)(c)
}

// dial returns a client that has yet to negotiate its version.
func (r *Runtime) dial() (limitedClient, error) {
	opts := []client.Opt{client.FromEnv, client.WithAPIVersionNegotiation()}
	if r.cfg.Host != "" {
		opts = append(opts, client.WithHost(r.cfg.Host))
	}
	return newClient(&r.work, opts...)
}

// docker returns the current client. Callers don't keep it.
func (r *Runtime) docker() limitedClient { return *r.client.Load() }

// negotiate makes the runtime follow a daemon that was upgraded or restarted: it replaces the client, which only
// negotiates its version once, and forgets the daemon's settings. It only fails if the daemon doesn't answer.
func (r *Runtime) negotiate(ctx context.Context) error {
	ping, err := r.docker().Ping(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err != nil && ctx.Err() != nil: // the caller has given up, which doesn't mean that the daemon has restarted
		return err
	case client.IsErrConnectionFailed(err): // it may come back with another version or other settings
		r.apiVersion = ""
		r.traitsAt = time.Time{}
		return err
	case ping.APIVersion == "": // a proxy in front of the socket may forbid pings, but allow the other calls
		return nil
	case ping.APIVersion == r.apiVersion:
		return nil
	}
	c, err := r.dial()
	if err != nil {
		return err
	}
	c.NegotiateAPIVersionPing(ping)
	r.apiVersion = ping.APIVersion
	r.traitsAt = time.Time{}
	r.processesHidden.Store(false)
	previous := r.client.Swap(&c)
	return previous.Close() // this only closes idle connections, so running calls continue
}

// ContainerAttach limits the wait for the stream, but not the stream itself.
func (c limitedClient) ContainerAttach(
	ctx context.Context, name string, o container.AttachOptions,
) (types.HijackedResponse, error) {
	return c.hijack(func() (types.HijackedResponse, error) { return c.Client.ContainerAttach(ctx, name, o) })
}

// ContainerExecAttach limits the wait for the stream, but not the stream itself.
func (c limitedClient) ContainerExecAttach(
	ctx context.Context, id string, o container.ExecAttachOptions,
) (types.HijackedResponse, error) {
	return c.hijack(func() (types.HijackedResponse, error) { return c.Client.ContainerExecAttach(ctx, id, o) })
}

// hijack waits for a call that takes over its connection. Such a call bypasses the transport and ignores its context,
// so one that times out is left to end when the daemon responds or exits.
func (c limitedClient) hijack(call func() (types.HijackedResponse, error)) (types.HijackedResponse, error) {
	var conn types.HijackedResponse
	result, abandoned := make(chan error), make(chan struct{})
	go func() {
		var err error
		conn, err = call()
		select {
		case result <- err:
		case <-abandoned:
			if err == nil {
				conn.Close()
			}
		}
	}()
	select {
	case err := <-result:
		return conn, err
	case <-time.After(callTimeout):
		close(abandoned)
		return types.HijackedResponse{}, silenceError{c.DaemonHost(), callTimeout}
	}
}

// limitedTransport applies timeoutOf. Time in which orch produces the request or processes the response doesn't count.
type limitedTransport struct {
	next http.RoundTripper
	host string
	work *atomic.Uint64 // counts completed work, by which Facts tells a busy daemon from one that hangs
}

// RoundTrip implements http.RoundTripper.
func (t limitedTransport) RoundTrip(q *http.Request) (*http.Response, error) {
	timeout := timeoutOf(q)
	ctx, cancel := context.WithCancelCause(q.Context())
	timer := time.AfterFunc(timeout, func() { cancel(silenceError{t.host, timeout}) })
	resume := func() { timer.Reset(timeout) }
	pause := func() { timer.Stop() }
	defer pause()
	q = q.WithContext(ctx)
	if q.Body != nil && q.Body != http.NoBody {
		// While the request's body is being read, Docker is waiting for orch.
		isLoad := strings.HasSuffix(q.URL.Path, "/images/load")
		afterRead := func() {
			resume()
			if isLoad { // a load may take minutes, and a daemon that keeps accepting the archive is working
				t.work.Add(1)
			}
		}
		q.Body = watchedBody{body: q.Body, beforeRead: pause, afterRead: afterRead, afterClose: func() {}}
	}
	response, err := t.next.RoundTrip(q)
	if err != nil {
		cancel(nil)
		return nil, err
	}
	if response.StatusCode < 300 && (q.Method == http.MethodDelete || workCall.MatchString(q.URL.Path)) {
		t.work.Add(1)
	}
	// With the response it is the other way around: orch only waits for Docker during a read.
	response.Body = watchedBody{
		body: response.Body, beforeRead: resume, afterRead: pause, afterClose: func() { cancel(nil) },
	}
	return response, nil
}

// watchedBody reports when a body is read and closed.
type watchedBody struct {
	body                              io.ReadCloser
	beforeRead, afterRead, afterClose func()
}

// Read implements io.Reader.
func (b watchedBody) Read(p []byte) (int, error) {
	b.beforeRead()
	defer b.afterRead()
	return b.body.Read(p)
}

// Close implements io.Closer.
func (b watchedBody) Close() error {
	defer b.afterClose()
	return b.body.Close()
}
