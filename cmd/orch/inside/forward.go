package inside

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/agent/tunnel"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/tunnels"
	"orch/engine/api"
)

func forwardCommand() *cobra.Command {
	role := &roleFlag{}
	cmd := &cobra.Command{
		Use: "port-forward TASK|SERVICE[.SLOT] [LOCAL:]PORT...", Short: "Forward local ports to a task",
		Long: `Listen on ports of 127.0.0.1, and forward each connection to a TCP port of a
running task, on any node. The port needn't be published, and the program may
listen on 127.0.0.1 only.

LOCAL is the port on this machine, by default the same one; 0 is any free port.
For a service, each connection goes to the first ready task, so new connections
keep working when a task is replaced. With --role, each goes to the task that
has the role at that time.`,
		Example: "  orch port-forward shop/db 5432\n  orch port-forward shop/web.2 8080:80 9090",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := cli.AtLeastOne("a task, a slot or a service, such as shop/web")(cmd, args); err != nil {
				return err
			}
			if len(args) == 1 {
				return cli.Exactly("a service", "a port, such as 80 or 8080:80")(cmd, args)
			}
			return cli.CheckServiceID(args[0])
		},
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			f := &forwarder{cmd: cmd, client: client, target: args[0], role: role}
			var ports []forwarded
			for _, text := range args[1:] {
				p, err := parsePorts(text)
				if err != nil {
					return err
				}
				ports = append(ports, p)
			}
			return f.run(cmd.Context(), ports)
		}),
	}
	role.addTo(cmd)
	return cmd
}

// forwarded is a port on this machine that leads to a port of a task.
type forwarded struct{ local, port uint16 }

// parsePorts parses [LOCAL:]PORT.
func parsePorts(text string) (f forwarded, err error) {
	local, port, both := strings.Cut(text, ":")
	if !both {
		port = local
	}
	a, errLocal := strconv.ParseUint(local, 10, 16)
	b, errPort := strconv.ParseUint(port, 10, 16)
	if errLocal != nil || errPort != nil || b == 0 {
		return f, cli.Exit(2, fmt.Sprintf("orch: %q is not a port: write PORT or LOCAL:PORT, such as 8080:80", text))
	}
	return forwarded{uint16(a), uint16(b)}, nil
}

// forwarder forwards connections to a task, a slot or a service.
type forwarder struct {
	cmd    *cobra.Command
	client clients.Cluster
	target string
	role   *roleFlag

	mu   sync.Mutex // held while printing
	last string     // id of the task that was printed last
}

// run forwards connections until ctx ends.
func (f *forwarder) run(ctx context.Context, ports []forwarded) error {
	var work sync.WaitGroup
	defer work.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Before it listens, so that a wrong name is an error.
	if err := f.check(ctx, ports[0].port); err != nil {
		return err
	}
	for _, p := range ports {
		listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", fmt.Sprintf("127.0.0.1:%d", p.local))
		if err != nil {
			return fmt.Errorf("cannot listen for port %d: %w; choose another port of this machine: LOCAL:%d",
				p.port, err, p.port)
		}
		context.AfterFunc(ctx, func() { listener.Close() })
		f.say("Forwarding %s to port %d of %s", listener.Addr(), p.port, f.target)
		work.Go(func() {
			for {
				c, err := listener.Accept()
				if err != nil {
					return // it was closed
				}
				work.Go(func() { f.forward(ctx, c.(*net.TCPConn), p.port) })
			}
		})
	}
	<-ctx.Done()
	return nil
}

// check connects to a port once. It only prints errors that may pass, such as a task that isn't ready yet.
func (f *forwarder) check(ctx context.Context, port uint16) error {
	l, err := f.open(ctx, port)
	switch connect.CodeOf(err) {
	case connect.CodeFailedPrecondition, connect.CodeUnavailable:
		f.say("%s", clients.Explain(err))
		return nil
	}
	if err == nil {
		l.Close()
	}
	return err
}

func (f *forwarder) open(ctx context.Context, port uint16) (*tunnels.Link, error) {
	target, err := f.role.pick(ctx, f.client, f.target)
	if err != nil {
		return nil, err
	}
	return tunnels.Open(ctx, f.client, &api.TunnelStart{
		Target: target, What: &api.TunnelStart_Port{Port: &api.TunnelPort{Port: uint32(port)}},
	})
}

// forward forwards one connection. If that fails, it is reset, and the others go on.
func (f *forwarder) forward(ctx context.Context, c *net.TCPConn, port uint16) {
	defer c.Close()
	l, err := f.open(ctx, port)
	if err != nil {
		_ = c.SetLinger(0)
		if ctx.Err() == nil {
			f.say("%s", clients.Explain(err))
		}
		return
	}
	defer l.Close()
	f.mu.Lock()
	isNewTask := f.last != l.Task.Id
	f.last = l.Task.Id
	f.mu.Unlock()
	if isNewTask {
		f.say("connected to %s on node %s", l.Task.Id, l.Task.Node)
	}
	defer context.AfterFunc(ctx, func() { c.Close() })()
	err = tunnel.Splice(l.Conn, c)
	// If the local connection has failed, the program at its other end knows that already.
	_, isLocalError := errors.AsType[*net.OpError](err)
	if err != nil && ctx.Err() == nil && !isLocalError {
		f.say("port %d of %s: %s", port, l.Task.Id, clients.Explain(err))
	}
}

func (f *forwarder) say(format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fmt.Fprintf(f.cmd.ErrOrStderr(), "orch: "+format+"\n", args...)
}
