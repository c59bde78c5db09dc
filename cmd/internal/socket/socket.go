// Package socket connects to the daemon of this host: HTTP/2 without TLS over a
// Unix socket in the data folder.
package socket

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"orch/internal/unixsocket"
)

// Name is the file name of the socket in the data folder. A process that may
// open it has all permissions.
const Name = "orch.sock"

// Listen creates the socket. The caller must have locked the folder.
func Listen(dir string) (net.Listener, error) { return unixsocket.Listen("unix", dir, Name) }

// Remove removes the socket of a daemon that has no tasks left. Without a daemon, it means that tasks may run.
func Remove(dir string) error {
	if err := os.Remove(filepath.Join(dir, Name)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("cannot remove the socket: %w", err)
	}
	return nil
}

// Dial connects to the daemon of a data folder.
func Dial(ctx context.Context, dir string) (net.Conn, error) {
	return unixsocket.Dial(ctx, "unix", dir, Name)
}

// HangTimeout is how long the daemon may take to answer a ping or a request for its status: a process that hangs still
// accepts connections. An overloaded host delays either side for seconds, and commands must still work there.
const HangTimeout = 15 * time.Second

// pingAfter is how long a connection may be silent before it is pinged.
const pingAfter = 3 * time.Second

// Client returns a client for HTTP/2 without TLS.
func Client(dial func(context.Context) (net.Conn, error)) *http.Client {
	t := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
		Protocols:   new(http.Protocols),
		HTTP2:       &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: HangTimeout},
	}
	t.Protocols.SetUnencryptedHTTP2(true)
	return &http.Client{Transport: t}
}

// NodeHeader has the id of the socket's own node in responses of the cluster's API. Older daemons don't set it.
const NodeHeader = "Orch-Socket-Node"

// URL is the base URL of requests over a socket.
const URL = "http://orch"
