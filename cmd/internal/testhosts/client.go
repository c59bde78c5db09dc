package testhosts

import (
	"context"
	"net"
	"os"
	"os/exec"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/socket"
	"orch/engine/api/apiconnect"
)

// Home is the data folder of orch on each host.
const Home = "/var/lib/orch"

// Client returns a client of the host's orch daemon, which is valid until the host crashes.
func (h *Host) Client() apiconnect.ClusterServiceClient {
	dir := h.Path(Home)
	dial := func(ctx context.Context) (net.Conn, error) { return socket.Dial(ctx, dir) }
	return apiconnect.NewClusterServiceClient(socket.Client(dial), socket.URL, connect.WithGRPC())
}

// Orch returns a command of orch on the host, for the cluster in Home.
func (h *Host) Orch(ctx context.Context, binary string, args ...string) *exec.Cmd {
	cmd := h.Command(ctx, binary, args...)
	cmd.Env = append(cmd.Env, "ORCH_HOME="+Home, "ORCH_CONTEXT=local")
	return cmd
}

// RestartOrch waits until a daemon that was stopped or killed is gone, and starts it again, as its unit would.
func (h *Host) RestartOrch(ctx context.Context, binary string) error {
	stopping, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if err := h.awaitGone(stopping, "orch"); err != nil {
		return err
	}
	return startLogged(h.Orch(context.WithoutCancel(ctx), binary, "agent"), h.Path(Home+"/engine.log"), os.O_APPEND)
}
