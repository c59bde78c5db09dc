package database

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"
)

// Conn speaks as much of PostgreSQL's protocol as simple queries without a password need:
// https://www.postgresql.org/docs/current/protocol-flow.html
type Conn struct {
	tcp     net.Conn
	in      *bufio.Reader
	release func() bool
}

// Dial returns a connection that ends with ctx. It gives up soon, so that a client can try another host.
func Dial(ctx context.Context, addr string) (*Conn, error) {
	return dial(ctx, addr, time.Second, 10*time.Second)
}

func dial(ctx context.Context, addr string, connectTimeout, loginTimeout time.Duration) (*Conn, error) {
	tcp, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	c := &Conn{tcp: tcp, in: bufio.NewReader(tcp), release: context.AfterFunc(ctx, func() { tcp.Close() })}
	if _, err := c.exchange("", "\x00\x03\x00\x00user\x00postgres\x00\x00", loginTimeout); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close ends the connection.
func (c *Conn) Close() {
	c.release()
	c.tcp.Close()
}

// Query returns the first column of the rows. Without an error, the statements are committed.
func (c *Conn) Query(sql string, timeout time.Duration) ([]string, error) {
	return c.exchange("Q", sql+"\x00", timeout)
}

func (c *Conn) exchange(kind, body string, timeout time.Duration) (rows []string, err error) {
	if err := c.tcp.SetDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	message := append(binary.BigEndian.AppendUint32([]byte(kind), uint32(4+len(body))), body...)
	if _, err := c.tcp.Write(message); err != nil {
		return nil, err
	}
	for {
		var head [5]byte
		if _, err := io.ReadFull(c.in, head[:]); err != nil {
			return nil, err
		}
		fields := make([]byte, binary.BigEndian.Uint32(head[1:])-4)
		if _, err := io.ReadFull(c.in, fields); err != nil {
			return nil, err
		}
		switch head[0] {
		case 'D':
			rows = append(rows, string(fields[6:][:max(0, int32(binary.BigEndian.Uint32(fields[2:])))]))
		case 'E':
			return nil, fmt.Errorf("PostgreSQL: %s", bytes.ReplaceAll(fields, []byte{0}, []byte{' '}))
		case 'Z':
			return rows, nil
		}
	}
}
