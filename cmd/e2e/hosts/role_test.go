package hosts

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"orch/cmd/e2e"
)

//orch:covers engine/membership cmd/internal/bootstrap cmd/internal/daemon cmd/internal/sshexec

const rolesText = `
def server(name, node, ports, **more):
    return service(name, image = %q, constraints = ["node.hostname == " + node], ports = ports, stop_grace = "1s",
        update = rollout(monitor = "0s"), **more)
stack("roles", services = [
    server("asker", "n1", [port(8888, publish = 9093, mode = "host")], health = health.tcp(8888)),
    server("db", "n3", [port(8888, publish = 9094, role = "primary")],
        roles = {"primary": role(health.http("/health", port = 8888), single = True)}),
])
`

// A task that hangs loses its role, and the connections through the role. Those through the service's name stay.
func TestConnectionsEndWithARole(t *testing.T) {
	t.Parallel()
	w := &world{World: e2e.NewWorld(t)}
	client, other, server := w.Hosts[0], w.Hosts[1], w.Hosts[2]
	path := filepath.Join(w.Dir, "roles.star")
	e2e.Must(t, os.WriteFile(path, fmt.Appendf(nil, rolesText, e2e.Image), 0o644))
	w.Orch(client, "run", path)
	get := func(c net.Conn) error {
		e2e.Must(t, c.SetDeadline(time.Now().Add(e2e.Awaited)))
		fmt.Fprint(c, "GET /health HTTP/1.1\r\nHost: db\r\n\r\n")
		_, err := http.ReadResponse(bufio.NewReader(c), nil)
		return err
	}
	dial := func(name string) net.Conn {
		virtual, _ := w.from(client, "lookup", "name", name)
		c := w.dialFromTask(client, virtual+":8888")
		t.Cleanup(func() { c.Close() })
		e2e.Must(t, get(c))
		return c
	}
	published := func(host string) (c net.Conn) {
		w.Eventually("the port leads to the task", func() bool {
			var err error
			c, err = (&net.Dialer{KeepAlive: -1}).DialContext(t.Context(), "tcp", host+":9094")
			e2e.Must(t, err)
			t.Cleanup(func() { c.Close() })
			return get(c) == nil
		})
		return c
	}
	all := map[string]net.Conn{"own port": published(server.Addr), "other port": published(other.Addr)}
	published(client.Addr) // so this node knows the holder, too
	all["name"] = dial("primary.db")
	plain := dial("db")

	w.Kill(server)
	w.Start(server)
	w.Whole()
	for _, c := range all {
		e2e.Must(t, get(c))
	}

	w.shellOn(server, "docker pause $(docker ps -q)")
	for name, c := range all {
		if _, err := io.ReadAll(c); !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.ECONNABORTED) {
			t.Errorf("the connection at the %s ends with %v, not with a reset", name, err)
		}
	}
	w.shellOn(server, "docker unpause $(docker ps -q)")
	e2e.Must(t, get(plain))
	published(other.Addr)
}
