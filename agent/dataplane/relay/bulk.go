package relay

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// A bulk connection leads to the agent of another node, not to a task. It carries the data of volumes, so it has a TCP
// connection of its own: requests never queue behind it, and no ping is late because of it on a slow link. It starts as
// a request of HTTP/1.1 that is upgraded (RFC 9110, section 7.8).
const (
	bulkPath     = "/bulk"
	bulkProtocol = "orch-bulk"
	bulkBuffer   = 256 << 10
)

// DialBulk opens a bulk connection to the agent behind the relay at address. ctx only bounds the opening.
func DialBulk(ctx context.Context, address string, config *tls.Config) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, nodeDialTimeout)
	defer cancel()
	config = config.Clone()
	config.NextProtos = nil // not HTTP/2
	d := net.Dialer{KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: silentAfter, Interval: silentAfter, Count: 5,
	}}
	c, err := (&tls.Dialer{NetDialer: &d, Config: config}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { c.Close() })
	in := bufio.NewReader(c)
	err = upgrade(c, in)
	if !stop() {
		err = fmt.Errorf("its relay has not answered: %w", ctx.Err())
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return buffered{c, in}, nil
}

func upgrade(w io.Writer, in *bufio.Reader) error {
	_, err := fmt.Fprintf(w, "GET %s HTTP/1.1\r\nHost: relay\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n",
		bulkPath, bulkProtocol)
	if err != nil {
		return err
	}
	response, err := http.ReadResponse(in, nil)
	if err != nil || response.StatusCode == http.StatusSwitchingProtocols {
		return err
	}
	if response.StatusCode == http.StatusNotFound {
		return errors.New("its proxy process is too old for this")
	}
	return errors.New(errorText(response))
}

// buffered is a connection of which a reader may have data already.
type buffered struct {
	net.Conn
	in *bufio.Reader
}

func (b buffered) Read(p []byte) (int, error) { return b.in.Read(p) }

// serveBulk connects a node with the agent of this one, until either of them closes its end.
func (s *Server) serveBulk(w http.ResponseWriter, r *http.Request, node string) {
	ctx, cancel := context.WithTimeout(r.Context(), taskDialTimeout)
	agent, err := s.Agent(ctx, node)
	cancel()
	if err != nil {
		http.Error(w, "its agent is not running", http.StatusBadGateway)
		return
	}
	defer agent.Close()
	c, in, err := http.NewResponseController(w).Hijack()
	if err != nil {
		http.Error(w, "a bulk connection needs HTTP/1.1", http.StatusBadRequest)
		return
	}
	defer c.Close()
	_ = c.SetDeadline(time.Time{}) // if this fails, so does the next write
	_, err = fmt.Fprintf(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n",
		bulkProtocol)
	if err == nil {
		Join(buffered{c, in.Reader}, agent)
	}
}

// Join copies between two connections until one of them has ended and all of its data is passed on. It closes both.
func Join(a, b io.ReadWriteCloser) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		pass(a, b)
	}()
	pass(b, a)
	<-done
}

// pass copies until from ends, and then closes both. If a write fails, it discards the rest instead of closing at once.
// The receiver may have sent an error message before it hung up, which the other direction still has to deliver.
func pass(to, from io.ReadWriteCloser) {
	defer to.Close()
	defer from.Close()
	buffer, failed := make([]byte, bulkBuffer), false
	for {
		n, err := from.Read(buffer)
		if n > 0 && !failed {
			_, err := to.Write(buffer[:n])
			failed = err != nil
		}
		if err != nil {
			return
		}
	}
}
