package proxy

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"os"
	"sync"
	"time"

	"orch/internal/unixsocket"
	"orch/internal/wake"
)

// bulkSocket is where the agent accepts the bulk connections of other nodes (see relay.DialBulk). On each one, the
// proxy process first sends the id of the node that it has authenticated: a byte with its length, and the id.
const bulkSocket = "bulk"

// dialAgent passes a bulk connection of a node on to the agent.
func dialAgent(ctx context.Context, dir, node string) (net.Conn, error) {
	if len(node) > math.MaxUint8 {
		return nil, errors.New("the node's id is too long")
	}
	c, err := unixsocket.Dial(ctx, "unix", dir, bulkSocket)
	if err != nil {
		return nil, err
	}
	if _, err := c.Write(append([]byte{byte(len(node))}, node...)); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// ServeBulk calls serve for each bulk connection of another node, concurrently, until ctx ends. The connection is
// closed when serve returns.
func (c *Proxy) ServeBulk(ctx context.Context, serve func(ctx context.Context, node string, c net.Conn)) {
	var work sync.WaitGroup
	defer work.Wait()
	logged := "" // an error that repeats is logged once
	for {
		err := c.acceptBulk(ctx, func(conn *net.UnixConn) {
			work.Go(func() {
				defer conn.Close()
				if node, err := readNode(conn); err == nil { // otherwise the proxy process has died
					serve(ctx, node, conn)
				}
			})
		})
		if ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			c.Logger.Error("cannot accept connections for volumes; retrying (they can't leave this node)", "error", err)
		}
		if !wake.Sleep(ctx, retryPause) {
			return
		}
	}
}

// acceptBulk accepts connections until that fails or ctx ends.
func (c *Proxy) acceptBulk(ctx context.Context, accepted func(*net.UnixConn)) error {
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return err
	}
	l, err := unixsocket.Listen("unix", c.Dir, bulkSocket)
	if err != nil {
		return err
	}
	defer l.Close()
	defer context.AfterFunc(ctx, func() { l.Close() })()
	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		accepted(conn.(*net.UnixConn))
	}
}

func readNode(c net.Conn) (string, error) {
	if err := c.SetReadDeadline(time.Now().Add(requestTimeout)); err != nil {
		return "", err
	}
	var size [1]byte
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return "", err
	}
	node := make([]byte, size[0])
	if _, err := io.ReadFull(c, node); err != nil {
		return "", err
	}
	return string(node), c.SetReadDeadline(time.Time{})
}
