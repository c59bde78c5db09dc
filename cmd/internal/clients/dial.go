package clients

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/socket"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/membership/enginepool"
	"orch/engine/security/ca"
)

// Dial returns a client of the cluster of a saved context, or of the host ssh://[user@]host[:port].
func Dial(ctx context.Context, name string) (Cluster, error) {
	c, err := ReadContext(name)
	if err != nil {
		return nil, err
	}
	if c.SSH != "" {
		h := socket.Client(func(context.Context) (net.Conn, error) { return dialSSH(c.SSH) })
		// No retries: ssh prints its errors itself, once is enough.
		options := connect.WithClientOptions(connect.WithGRPC(), connect.WithInterceptors(notice, HideValues{}))
		return apiconnect.NewClusterServiceClient(h, socket.URL, options), nil
	}
	client, r, err := dialSaved(name, c)
	if err != nil {
		return nil, err
	}
	if r.isHalfExpired() {
		_ = r.renew(ctx) // if the cluster is unreachable, the command's own request reports it
	}
	return client, nil
}

// dialSaved returns a client that uses the credentials of a saved context and renews them.
func dialSaved(name string, c *Context) (Cluster, *renewer, error) {
	creds, err := c.ParseCredentials()
	if err != nil {
		return nil, nil, fmt.Errorf("context %q is corrupt: %w", name, err)
	}
	key, err := parseKeyPEM(c.Key)
	if err != nil {
		return nil, nil, fmt.Errorf("context %q is corrupt: %w", name, err)
	}
	wallet, err := ca.NewWallet(walletCredentials(key, creds))
	if err != nil {
		return nil, nil, fmt.Errorf("cannot use context %q: %w", name, err)
	}
	engines := &knownEngines{context: name, key: c.Key, all: creds.Engines}
	h := &http.Client{Transport: newDetour(engines, wallet.Client(ca.ProtoHTTP))}
	options := connect.WithClientOptions(connect.WithInterceptors(engines.interceptor()), ClientOptions())
	r := &renewer{name: name, saved: c, engines: engines, key: key, wallet: wallet, http: h}
	// The renewer's own requests bypass it. They are sent under its lock, which its interceptor would wait for.
	r.client = apiconnect.NewClusterServiceClient(h, enginepool.URL, options)
	return apiconnect.NewClusterServiceClient(h, enginepool.URL, connect.WithInterceptors(r), options), r, nil
}

// Anonymous returns a client without a certificate, which may only log in.
func Anonymous(info *api.LoginInfo) (Cluster, error) {
	return dialFixed(info.Engines, ca.Credentials{Roots: info.Roots})
}

// LoggedIn returns a client with the credentials of a login, which are neither saved nor renewed.
func LoggedIn(creds *api.OperatorCredentials, keyPEM []byte) (Cluster, error) {
	key, err := parseKeyPEM(string(keyPEM))
	if err != nil {
		return nil, err
	}
	return dialFixed(creds.Engines, walletCredentials(key, creds))
}

// dialFixed returns a client of whichever engine answers. It neither follows the engines nor renews the credentials.
func dialFixed(engines []*api.Peer, creds ca.Credentials) (Cluster, error) {
	wallet, err := ca.NewWallet(creds)
	if err != nil {
		return nil, err
	}
	h := enginepool.New((&knownEngines{all: engines}).addresses, wallet.Client(ca.ProtoHTTP))
	return apiconnect.NewClusterServiceClient(h, enginepool.URL, ClientOptions()), nil
}

// dialSSH returns a connection to the daemon of an engine's host: the system's ssh runs `orch host stdio` there.
func dialSSH(url string) (net.Conn, error) {
	cmd := exec.Command("ssh", "-T", url, "orch", "host", "stdio")
	// A master process that ssh leaves behind may keep the pipe of standard error open.
	cmd.Stderr, cmd.WaitDelay = term.To(os.Stderr), exitTimeout/2
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("cannot run ssh: %w", err)
	}
	return &pipeConn{WriteCloser: in, out: out, cmd: cmd}, nil
}

// exitTimeout is how long a command that ended its output may take to exit: its errors are printed before others learn
// that the connection has ended, which may end this program.
const exitTimeout = time.Second

// pipeConn is a net.Conn over the standard streams of a command.
type pipeConn struct {
	io.WriteCloser
	out    io.ReadCloser
	frames *bufio.Reader // out, from the daemon's first byte on; nil before the first Read
	cmd    *exec.Cmd
	once   sync.Once
	exited chan struct{}
}

func (c *pipeConn) Read(p []byte) (int, error) {
	if c.frames == nil {
		// The login shell may print text first. The daemon starts with a short HTTP/2 frame, whose first byte is 0.
		c.frames = bufio.NewReaderSize(c.out, 64<<10)
		if text, err := c.frames.ReadSlice(0); err != nil {
			_, _ = c.cmd.Stderr.Write(text) // it may say why no command has run
		} else {
			_ = c.frames.UnreadByte() // it can't fail after a read
		}
	}
	n, err := c.frames.Read(p)
	if err != nil {
		c.wait()
	}
	return n, err
}

// wait waits until the command has exited and its errors are printed, but not for long.
func (c *pipeConn) wait() {
	c.once.Do(func() {
		c.exited = make(chan struct{})
		go func() {
			defer close(c.exited)
			_ = c.cmd.Wait() // its errors say more
		}()
	})
	timeout := time.NewTimer(exitTimeout)
	defer timeout.Stop()
	select {
	case <-c.exited:
	case <-timeout.C:
	}
}

func (c *pipeConn) Close() error {
	err := errors.Join(c.WriteCloser.Close(), c.out.Close())
	_ = c.cmd.Process.Kill() // fails if it has exited by itself
	c.wait()
	return err
}

type pipeAddr struct{}

func (pipeAddr) Network() string { return "ssh" }

func (pipeAddr) String() string { return "ssh" }

func (c *pipeConn) LocalAddr() net.Addr { return pipeAddr{} }

func (c *pipeConn) RemoteAddr() net.Addr { return pipeAddr{} }

func (c *pipeConn) SetDeadline(time.Time) error { return nil }

func (c *pipeConn) SetReadDeadline(time.Time) error { return nil }

func (c *pipeConn) SetWriteDeadline(time.Time) error { return nil }
