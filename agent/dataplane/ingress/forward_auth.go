package ingress

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"orch/agent/dataplane/rules"
	"orch/engine/api"
)

// maxAuthBody is the maximum size in bytes of the body of an authentication service's response, such as a login page.
const maxAuthBody = 1 << 20

// authClient keeps the connections to authentication services. It is safe for concurrent use.
type authClient struct {
	tasks   http.Transport
	outside http.Transport
}

// authDialKey is the key of the function that connects to the chosen task.
type authDialKey struct{}

func newAuthClient(own *certificates) *authClient {
	c := &authClient{}
	for _, t := range []*http.Transport{&c.tasks, &c.outside} {
		t.MaxIdleConnsPerHost, t.IdleConnTimeout = maxIdlePerTask, poolIdleTimeout
		t.DisableCompression, t.MaxResponseHeaderBytes = true, maxResponseHead
	}
	c.tasks.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		dial := ctx.Value(authDialKey{}).(func(context.Context) (net.Conn, error))
		conn, err := dial(ctx)
		if err != nil {
			return nil, dialError{err}
		}
		return conn, nil
	}
	dialer := &net.Dialer{Timeout: holdTimeout} // net/http goes on connecting after a request has ended
	c.outside.DialContext = dialer.DialContext
	c.outside.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, _ := net.SplitHostPort(address)
		secure := tls.Dialer{NetDialer: dialer, Config: &tls.Config{RootCAs: own.rootsFor(host)}}
		return secure.DialContext(ctx, network, address)
	}
	return c
}

// close closes the idle connections.
func (c *authClient) close() {
	c.tasks.CloseIdleConnections()
	c.outside.CloseIdleConnections()
}

// check asks the authentication service of a route about a request. It returns the lines to add to the request and its
// response, or a refusal.
func (f *frontend) check(
	ctx context.Context, to *route, q *rules.Request, method string, h http.Header, gone func() bool,
) (request, response []string, refused *refusal) {
	rule := to.rule
	if loop := rule.AuthLoop(h); loop != nil {
		return nil, nil, refusalOf(loop)
	}
	c := &authCall{
		client: f.auth, backend: to.auth, path: rule.ForwardAuth.Path, header: rule.AuthHeader(q, method, h),
		hasClientLeft: gone,
		timeout:       rule.ForwardAuth.Timeout.AsDuration(), site: to.backend.affinity.Load(),
	}
	if to.authURL != nil {
		refused = f.checkAtURL(ctx, c, to.authURL, q)
	} else {
		refused = c.run(ctx)
	}
	if refused != nil {
		return nil, nil, refused
	}
	if c.status/100 != 2 {
		return nil, nil, refusalOf(rule.Denial(c.status, c.responseHeader, c.body))
	}
	request, response = rule.Admission(c.responseHeader)
	return request, response, nil
}

// authCall is one request to an authentication service. Its tasks are chosen, retried and drained like any others.
type authCall struct {
	client        *authClient
	backend       *backend // nil: the service is outside the cluster, or stopped
	outside       *url.URL // nil: the service is in the cluster
	host          string   // for tasks; empty: the one that the client has asked for
	path          string
	header        http.Header
	hasClientLeft func() bool
	site          *affinity // of the protected route, whose cookie the response must not overwrite
	timeout       time.Duration
	taskTimeout   time.Duration // for each task; 0: the call as a whole has a limit

	// The response:
	status         int
	responseHeader http.Header
	body           []byte
}

// run sends the request, and returns a refusal unless the whole response has arrived.
func (c *authCall) run(ctx context.Context) *refusal {
	limited, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	var err error
	switch {
	case c.outside != nil:
		err = c.fetch(limited, &c.client.outside, c.outside, "")
	case c.backend != nil:
		v := c.backend.meter.Load().arrive()
		defer v.end()
		hasAutoscale := v.gauge != nil
		if hasAutoscale { // waking the service doesn't count, so the timeout starts with each attempt instead
			limited = ctx
			c.taskTimeout = c.timeout
		}
		err = c.sendToTasks(limited)
	default:
		err = errNoTask // the service is stopped
	}
	if err != nil {
		return authRefusal(ctx, limited, err)
	}
	return nil
}

// sendToTasks sends the request to a service in the cluster.
func (c *authCall) sendToTasks(ctx context.Context) error {
	target, err := c.backend.forward(ctx, c, &account{})
	if err != nil {
		return err
	}
	c.backend.release(target) // send has read the whole response
	sticky := c.backend.affinity.Load()
	if sticky == nil {
		return nil
	}
	overwritesSiteCookie := c.site != nil && c.site.cookie == sticky.cookie
	if !overwritesSiteCookie {
		c.backend.stick(c, c.responseHeader, target.TaskId, c.header.Get("X-Forwarded-Proto"))
	}
	return nil
}

// authRefusal returns the response to a client whose check has failed. ctx belongs to the client's request, and limited
// adds the check's timeout to it.
func authRefusal(ctx, limited context.Context, err error) *refusal {
	status := statusOf(err)
	// A held request also ends with errGone when its time is up, although the client is still there.
	hasClientLeft := ctx.Err() != nil || (errors.Is(err, errGone) && limited.Err() == nil)
	switch {
	case hasClientLeft:
		return &refusal{status: statusGone, text: errGone.Error()}
	case errors.Is(err, errGone), errors.Is(err, errNoTask): // it was held until its time was up
		const text = "the authentication service is not available"
		return &refusal{status: http.StatusServiceUnavailable, text: text, keepsConn: true}
	case limited.Err() != nil:
		status = http.StatusGatewayTimeout
	}
	return &refusal{status: status, text: "forward_auth: " + err.Error(), keepsConn: true} // see publicText
}

func (c *authCall) hasRetryAfter() bool { return false }

// send implements attempt.
func (c *authCall) send(ctx context.Context, target *api.Target) (int, error) {
	if c.taskTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.taskTimeout)
		defer cancel()
	}
	secure := c.backend.taskTLS.Load()
	dial := func(ctx context.Context) (net.Conn, error) {
		conn, err := c.backend.reach(ctx, target)
		if err != nil || secure == nil {
			return conn, err
		}
		return secure.http1(ctx, conn)
	}
	u, err := taskURL(target, secure, c.path)
	if err != nil {
		return 0, err
	}
	err = c.fetch(context.WithValue(ctx, authDialKey{}, dial), &c.client.tasks, u,
		cmp.Or(c.host, c.header.Get("X-Forwarded-Host")))
	if err == nil {
		return c.status, nil
	}
	var no dialError
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return 0, errGone
	case ctx.Err() != nil:
		return 0, overdue(target.TaskId)
	case errors.As(err, &no):
		return 0, unreachable(target, no.error)
	case c.status != 0: // a head has arrived; no retry follows that, so the status is from this attempt
		return 0, broken(target.TaskId, "sent an unusable response: "+err.Error())
	}
	return 0, unanswered(target.TaskId, "sent no valid response")
}

// taskURL returns "http://TASK.PORT.SERIAL.task" with a path. Nothing resolves that name: net/http keeps connections by
// host, so each task, port and TLS setting needs its own. Unlike fmt, appending allocates nothing for the parts.
func taskURL(target *api.Target, secure *taskTLS, path string) (*url.URL, error) {
	var serial uint64
	if secure != nil {
		serial = secure.serial
	}
	var buffer [256]byte
	b := hex.AppendEncode(append(buffer[:0], "http://"...), []byte(target.TaskId))
	b = strconv.AppendUint(append(b, '.'), uint64(target.Port), 10)
	b = strconv.AppendUint(append(b, '.'), serial, 10)
	b = append(b, ".task"...)
	b = append(b, path...)
	return url.Parse(string(b))
}

func (c *authCall) cookies() []string   { return c.header["Cookie"] }
func (c *authCall) isSafe() bool        { return true }
func (c *authCall) hasClientGone() bool { return c.hasClientLeft() }
func (c *authCall) isMirrored() bool    { return false }

// fetch sends the request to a URL, and reads the response. It follows no redirects. An empty host means the one
// in the URL.
func (c *authCall) fetch(ctx context.Context, t *http.Transport, u *url.URL, host string) error {
	r := &http.Request{Method: http.MethodGet, URL: u, Host: host, Header: c.header}
	a, err := t.RoundTrip(r.WithContext(ctx))
	// net/http returns the error of another request's context if both had the same connection: see translator.
	for (err == context.Canceled || err == context.DeadlineExceeded) && ctx.Err() == nil {
		a, err = t.RoundTrip(r.WithContext(ctx))
	}
	if err != nil {
		return err
	}
	defer a.Body.Close()
	c.status, c.responseHeader = a.StatusCode, a.Header
	if c.status < http.StatusOK {
		return fmt.Errorf("status %d ends no request", c.status)
	}
	c.body, err = io.ReadAll(io.LimitReader(a.Body, maxAuthBody+1))
	if len(c.body) > maxAuthBody {
		return fmt.Errorf("the body is larger than %d bytes", maxAuthBody)
	}
	return err
}

// authRoute returns the route to the tasks that check the requests of a rule, or nil if there is no such service.
func authRoute(r *api.Route) *api.Route {
	if service := r.Rule.ForwardAuth.GetService(); service != "" {
		return &api.Route{
			Protocol: api.ProtocolHTTP, Service: service, Targets: r.AuthTargets, Autoscaled: r.AuthAutoscaled,
		}
	}
	return nil
}
