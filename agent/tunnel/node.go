//go:build linux

package tunnel

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/agent/task"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// Tasks are the tasks of a node. It is implemented by worker.Worker.
type Tasks interface {
	// Enter runs a command in a task, and kills it when ctx ends. It returns task.ErrEnded if the task ends first.
	Enter(ctx context.Context, task string, c *task.Command) (exit int, err error)
	// Attach is like Enter, but with the task's own program, which keeps running.
	Attach(ctx context.Context, task string, c *task.Command) (exit int, err error)
	// Console is like Enter, but starts the task of a console with the command, and removes it afterwards.
	Console(ctx context.Context, task string, c *task.Command) (exit int, err error)
	// Address returns where this node reaches a task, without a port, and the path of the task's network namespace
	// unless that is the host's.
	Address(task string) (address, namespace string, err error)
}

// Node is the node's side of tunnels. They don't depend on the session with the leader that asked for them.
type Node struct {
	Tasks   Tasks
	Volumes Volumes
	TLS     *tls.Config // with the agent's certificate

	mu   sync.Mutex
	ctx  context.Context // of Run; nil: it doesn't run
	work sync.WaitGroup
	open map[*api.TunnelRequest]bool
}

const (
	// joinTimeout is how long a node may take to join a tunnel.
	joinTimeout = 10 * time.Second
	// dialTimeout is the timeout of a connection attempt to an engine, or to a task.
	dialTimeout = 5 * time.Second
)

// Run serves tunnels until ctx ends.
func (n *Node) Run(ctx context.Context) {
	n.mu.Lock()
	n.ctx, n.open = ctx, map[*api.TunnelRequest]bool{}
	n.mu.Unlock()
	<-ctx.Done()
	n.mu.Lock()
	n.ctx = nil
	n.mu.Unlock()
	n.work.Wait()
}

// Join joins a tunnel at an engine, and returns once that has answered.
func (n *Node) Join(ctx context.Context, r *api.TunnelRequest) error {
	joined := make(chan error, 1)
	if !n.startServing(r, joined) {
		return errors.New("the node's agent is stopping")
	}
	select {
	case err := <-joined:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// startServing serves a tunnel in the background, unless Run has ended. The tunnel gets the context of Run, because it
// outlives the leader's request.
func (n *Node) startServing(r *api.TunnelRequest, joined chan<- error) (started bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	ctx := n.ctx
	if ctx == nil {
		return false
	}
	n.open[r] = true
	n.work.Go(func() {
		n.serve(ctx, r, joined)
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.open, r)
	})
	return true
}

// IsEntered reports whether a tunnel is open to a task of a service, given by id.
func (n *Node) IsEntered(service string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for r := range n.open {
		if strings.HasPrefix(r.TaskId, service+".") {
			return true
		}
	}
	return false
}

// serve serves a tunnel to its end. It sends nil to joined, or why the engine could not be reached.
func (n *Node) serve(ctx context.Context, r *api.TunnelRequest, joined chan<- error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Each tunnel has a connection of its own: tunnels must not share the room for unread data that HTTP/2 has for a
	// connection, neither with each other nor with heartbeats.
	transport := &http.Transport{
		TLSClientConfig: n.TLS, ForceAttemptHTTP2: true, TLSHandshakeTimeout: dialTimeout,
		DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext,
		HTTP2:       &http.HTTP2Config{SendPingTimeout: dialTimeout, PingTimeout: dialTimeout},
	}
	defer transport.CloseIdleConnections()
	client := apiconnect.NewTunnelServiceClient(
		&http.Client{Transport: transport}, "https://"+r.Engine, connect.WithGRPC())
	late := time.AfterFunc(joinTimeout, cancel)
	stream := client.JoinTunnel(ctx)
	CloseWith(ctx, stream)
	err := stream.Send(&api.TunnelFrame{Kind: &api.TunnelFrame_Join{Join: r.Id}})
	if _, receiveErr := stream.Receive(); receiveErr != nil { // if Send failed, this returns the reason
		err = receiveErr
	}
	if !late.Stop() {
		err = fmt.Errorf("it did not answer within %s", joinTimeout)
	}
	if err != nil {
		if refused, ok := errors.AsType[*connect.Error](err); ok {
			err = errors.New(refused.Message())
		}
		joined <- fmt.Errorf("cannot reach the engine at %s: %w", r.Engine, err)
		return
	}
	joined <- nil
	n.serveJoined(ctx, cancel, stream, r)
}

// joinedStream is the node's side of a tunnel that the engine has accepted.
type joinedStream interface {
	Stream
	CloseRequest() error
}

// serveJoined carries out the operator's request, and sends its result. It calls cancel, which must end ctx, if the
// stream ends meanwhile.
func (n *Node) serveJoined(ctx context.Context, cancel func(), stream joinedStream, r *api.TunnelRequest) {
	first, err := stream.Receive()
	if err != nil { // the operator has given up
		return
	}
	c := newControls()
	conn := New(stream, c.handle)
	var receiving sync.WaitGroup
	defer receiving.Wait() // the engine ends the stream once the operator has the result
	receiving.Go(func() {
		defer cancel()
		_ = conn.Run()
	})
	var result *api.TunnelResult
	if r.Volume != nil {
		result = n.archive(ctx, conn, r.Volume)
	} else {
		result = n.do(ctx, conn, r.TaskId, first.GetStart(), c)
	}
	_ = conn.Send(&api.TunnelFrame{Kind: &api.TunnelFrame_Result{Result: result}}) // if it fails, nobody waits for it
	_ = stream.CloseRequest()
}

// do runs the command, the console, the attachment or the connection to a port that the operator's first frame
// requests.
func (n *Node) do(
	ctx context.Context, conn *Conn, id string, start *api.TunnelStart, c *controls,
) *api.TunnelResult {
	var exit int
	var err error
	switch k := start.GetWhat().(type) {
	case *api.TunnelStart_Command:
		command := c.command(conn, k.Command)
		command.Copy = start.Copy
		exit, err = n.Tasks.Enter(ctx, id, command)
	case *api.TunnelStart_Console:
		m := cmp.Or(k.Console.Command, &api.TunnelCommand{})
		command := c.command(conn, m)
		isDefaultShell := len(m.Argv) == 0 // which must not become the arguments of an entrypoint
		command.SkipEntrypoint = k.Console.SkipEntrypoint || isDefaultShell
		exit, err = n.Tasks.Console(ctx, id, command)
	case *api.TunnelStart_Attach:
		exit, err = n.Tasks.Attach(ctx, id, c.command(conn, &api.TunnelCommand{Stdin: true}))
	case *api.TunnelStart_Port:
		err = n.connect(ctx, conn, id, k.Port.Port)
	default:
		err = errors.New("the agent of the task's node is too old for this: upgrade it")
	}
	switch {
	case err == nil:
		return &api.TunnelResult{ExitCode: int32(exit)}
	case errors.Is(err, task.ErrEnded):
		return &api.TunnelResult{ExitCode: int32(exit), TaskEnded: true, Error: err.Error()}
	}
	return &api.TunnelResult{ExitCode: int32(exit), Error: err.Error()}
}

// controls passes the frames that overtake data to a command.
type controls struct {
	sizes   chan task.Size
	signals chan task.Signal
}

func newControls() *controls {
	return &controls{sizes: make(chan task.Size, 1), signals: make(chan task.Signal, 16)}
}

// handle doesn't block: only the newest size counts, and a command that ignores 16 signals gets no more.
func (c *controls) handle(m *api.TunnelFrame) {
	switch k := m.Kind.(type) {
	case *api.TunnelFrame_Size:
		select {
		case <-c.sizes:
		default:
		}
		c.sizes <- sizeOf(k.Size)
	case *api.TunnelFrame_Signal:
		select {
		case c.signals <- task.Signal(k.Signal):
		default:
		}
	}
}

func sizeOf(s *api.TerminalSize) task.Size {
	return task.Size{Columns: uint16(s.Columns), Rows: uint16(s.Rows)}
}

// command returns an operator's command, connected to conn.
func (c *controls) command(conn *Conn, m *api.TunnelCommand) *task.Command {
	out := &task.Command{
		Argv: m.Argv, User: m.User, Workdir: m.Workdir, Env: m.Env, Stdout: conn, Stderr: conn.Stderr(),
		Sizes: c.sizes, Signals: c.signals,
	}
	if len(out.Argv) == 0 {
		out.Argv = task.Shell()
	}
	if m.Stdin {
		out.Stdin = conn.Reader()
	}
	if m.Terminal != nil {
		out.Terminal = new(sizeOf(m.Terminal))
		out.Stderr = nil // a terminal has only one output
	}
	return out
}
