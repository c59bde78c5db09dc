package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"connectrpc.com/connect"

	"orch/agent/dataplane/sockets"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/internal/unixsocket"
	"orch/internal/wake"
)

// peer is the agent's connection to a proxy process.
type peer struct {
	dir               string
	number            int
	pid               int
	retired           atomic.Bool
	hangs             atomic.Bool // it doesn't answer; then it has retired, too, as another process takes over
	lacksRouteOptions atomic.Bool // it doesn't know the options of routes
	since             time.Time   // when the agent found or started it
	client            apiconnect.CarrierServiceClient
	http              *http.Transport

	// The configuration that it has, or nil if unknown; guarded by Proxy.change.
	published *api.Published
	names     *api.Names

	awaited []string // see Proxy.Awaited; guarded by Proxy.mu
}

// dial returns a peer. It doesn't send anything yet.
func dial(dir string, number int) *peer {
	p := &peer{dir: dir, number: number, since: time.Now()}
	p.http = &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return unixsocket.Dial(ctx, "unix", dir, requestSocket(number))
	}}
	p.client = apiconnect.NewCarrierServiceClient(&http.Client{Transport: p.http}, url)
	return p
}

func (p *peer) close() { p.http.CloseIdleConnections() }

// helloTimeout is how long a process may take to answer before it counts as one that hangs.
const helloTimeout = 5 * time.Second

// isTimeout reports whether err means that a process exists but didn't answer in time.
func isTimeout(err error) bool { return connect.CodeOf(err) == connect.CodeDeadlineExceeded }

func (p *peer) hello(ctx context.Context) (*api.HelloResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	r, err := p.client.Hello(ctx, connect.NewRequest(&api.HelloRequest{}))
	if err != nil {
		return nil, err
	}
	p.lacksRouteOptions.Store(r.Header().Get(optionsHeader) == "")
	return r.Msg, nil
}

// owner returns the id of the process, which needn't answer, or 0 if it has ended.
func (p *peer) owner(ctx context.Context) int {
	c, err := unixsocket.Dial(ctx, "unix", p.dir, requestSocket(p.number))
	if err != nil {
		return 0
	}
	defer c.Close()
	pid, _ := sockets.Owner(c.(*net.UnixConn))
	return pid
}

// runsSameProgram reports whether the process runs the same program file as this one. An upgrade replaces
// the file.
func (p *peer) runsSameProgram() bool {
	own, err := os.Stat("/proc/self/exe")
	if err != nil {
		return true // in doubt it is the same, or every update would replace the process
	}
	its, err := os.Stat(fmt.Sprintf("/proc/%d/exe", p.pid))
	return err != nil || os.SameFile(own, its)
}

func (p *peer) admit(ctx context.Context, a *api.Admission) (port uint32, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r, err := p.client.Admit(ctx, connect.NewRequest(a))
	if err != nil {
		return 0, err
	}
	return r.Msg.Port, nil
}

// publish sends the changes of what is published, if there are any; Proxy.change is held.
func (p *peer) publish(ctx context.Context, all *api.Published) error {
	if all == nil || p.published == all {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	before, after := p.published, all
	if p.lacksRouteOptions.Load() {
		before = withoutOptions(before)
		after = withoutOptions(after)
	}
	_, err := p.client.Publish(ctx, connect.NewRequest(changes(before, after)))
	if err != nil {
		p.published = nil // it may or may not have applied the changes, so it gets everything next time
		return err
	}
	p.published = all
	return nil
}

// resolve sends the names if they have changed; Proxy.change is held.
func (p *peer) resolve(ctx context.Context, n *api.Names) error {
	if n == nil || p.names == n {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, err := p.client.Resolve(ctx, connect.NewRequest(n))
	if err == nil {
		p.names = n
	}
	return err
}

// countTimeout is how long a process may take to count its connections. The node only reports a new epoch to the engine
// together with the counts, so a process that hangs delays that report by this much.
const countTimeout = 300 * time.Millisecond

// inFlight returns the number of connections by task. sure is false if the process doesn't answer
// in time and so may have some; a process that has ended has none.
func (p *peer) inFlight(ctx context.Context, tasks []string) (counts *api.InFlightResponse, sure bool) {
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	r, err := p.client.InFlight(ctx, connect.NewRequest(&api.InFlightRequest{Tasks: tasks}))
	if err != nil {
		hasEnded := ctx.Err() == nil // the request has failed without a timeout
		return nil, hasEnded
	}
	return r.Msg, true
}

func (p *peer) watch(ctx context.Context, take func(*api.CarrierEvent)) error {
	s, err := p.client.Watch(ctx, connect.NewRequest(&api.WatchRequest{}))
	if err != nil {
		return err
	}
	defer s.Close()
	for s.Receive() {
		take(s.Msg())
	}
	return s.Err()
}

// retire makes the process stop listening.
func (p *peer) retire(ctx context.Context) {
	p.retired.Store(true)
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, _ = p.client.Retire(ctx, connect.NewRequest(&api.RetireRequest{})) // it may have ended already
}

// exitPollInterval is the interval between checks whether a process has ended.
const exitPollInterval = 10 * time.Millisecond

// end ends the process, and returns once it has ended.
func (p *peer) end(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, _ = p.client.End(ctx, connect.NewRequest(&api.EndRequest{})) // it may end before it responds
	return p.waitForExit(ctx)
}

// kill kills the process, and returns once it has ended.
func (p *peer) kill(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if pid := p.owner(ctx); pid > 0 {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			return fmt.Errorf("cannot kill the proxy's process %d, which hangs: %w", pid, err)
		}
	}
	return p.waitForExit(ctx)
}

// waitForExit returns once the process has ended.
func (p *peer) waitForExit(ctx context.Context) error {
	for {
		c, err := unixsocket.Dial(ctx, "unix", p.dir, requestSocket(p.number))
		if err != nil && ctx.Err() == nil {
			return nil // nothing listens on its socket any more
		}
		if err == nil {
			c.Close()
		}
		if !wake.Sleep(ctx, exitPollInterval) {
			return fmt.Errorf("proxy process %d doesn't end: %w", p.number, ctx.Err())
		}
	}
}
