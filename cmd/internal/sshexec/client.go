package sshexec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"
)

// client is the Transport of Go's own SSH client: a chain of connections, each
// through the previous one.
type client struct {
	chain   []*ssh.Client
	hostKey string // fingerprint of the last one's
	stop    []context.CancelFunc
	alive   sync.WaitGroup
	redial  func(context.Context) (*client, error) // makes another connection to the same host; may be nil
}

// last returns the end of the chain, or nil if it is empty.
func (c *client) last() *ssh.Client {
	if len(c.chain) == 0 {
		return nil
	}
	return c.chain[len(c.chain)-1]
}

func (c *client) add(next *ssh.Client, alive time.Duration, hostKey string) {
	c.chain = append(c.chain, next)
	c.hostKey = hostKey
	ctx, cancel := context.WithCancel(context.Background())
	c.stop = append(c.stop, cancel)
	c.alive.Go(func() { keepAlive(ctx, next, alive) })
}

// maxUnanswered is how many keepalives may be without an answer.
const maxUnanswered = 3

// keepAlive sends keepalives, and closes the connection when too many of them
// are unanswered.
func keepAlive(ctx context.Context, c *ssh.Client, every time.Duration) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	answered := make(chan bool, maxUnanswered)
	pending := 0
	for {
		select {
		case <-ctx.Done():
			return
		case <-answered:
			pending = 0
		case <-tick.C:
			pending++
			if pending > maxUnanswered {
				c.Close()
				return
			}
			go func() { // ends with the answer, or with the connection
				_, _, err := c.SendRequest("keepalive@openssh.com", true, nil)
				if err == nil {
					select {
					case answered <- true:
					default:
					}
				}
			}()
		}
	}
}

// Run returns when ctx ends, without waiting for the session: sshd keeps that open for as long as its command runs.
func (c *client) Run(ctx context.Context, command string, stdin io.Reader, stdout, stderr io.Writer) (int, error) {
	out, errs := &detachable{to: stdout}, &detachable{to: stderr}
	defer out.detach()
	defer errs.detach()
	var exit int
	ended := make(chan error, 1)
	go func() { // ends with the session, or with the connection
		var err error
		exit, err = c.run(ctx, command, stdin, out, errs)
		ended <- err
	}()
	select {
	case err := <-ended:
		return exit, err
	case <-ctx.Done():
	}
	select {
	case <-ended:
	case <-time.After(time.Second): // for the signal to take effect
	}
	return 0, ctx.Err()
}

// detachable is a writer that drops its input once it has no destination. A session may outlive a cancelled Run, and
// must not write to the caller's buffers then.
type detachable struct {
	mu sync.Mutex
	to io.Writer
}

func (d *detachable) Write(p []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return cmp.Or(d.to, io.Discard).Write(p)
}

func (d *detachable) detach() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.to = nil
}

func (c *client) run(ctx context.Context, command string, stdin io.Reader, stdout, stderr io.Writer) (int, error) {
	s, err := c.last().NewSession()
	// A hardened sshd allows few sessions for each connection (MaxSessions). OpenSSH then connects again, too.
	if _, isRefused := errors.AsType[*ssh.OpenChannelError](err); isRefused && c.redial != nil {
		second, err := c.redial(ctx)
		if err != nil {
			return 0, fmt.Errorf("the SSH server refuses another session, and another connection: %w", err)
		}
		defer second.Close()
		return second.run(ctx, command, stdin, stdout, stderr)
	}
	if err != nil {
		return 0, fmt.Errorf("the SSH connection is lost: %w", err)
	}
	defer s.Close()
	s.Stdout, s.Stderr = stdout, stderr
	in, err := s.StdinPipe()
	if err != nil {
		return 0, err
	}
	if err := s.Start(command); err != nil {
		return 0, fmt.Errorf("the SSH server does not run commands: %w", err)
	}
	// This is not waited for: the command may exit before it has read everything.
	go func() {
		if stdin != nil {
			io.Copy(in, stdin)
		}
		in.Close()
	}()
	stop := context.AfterFunc(ctx, func() {
		s.Signal(ssh.SIGTERM)
		s.Close()
	})
	defer stop()
	err = s.Wait()
	var exit *ssh.ExitError
	switch {
	case ctx.Err() != nil:
		return 0, ctx.Err()
	case err == nil:
		return 0, nil
	case errors.As(err, &exit):
		return max(exit.ExitStatus(), 1), nil // a failure must never look like success
	}
	return 0, fmt.Errorf("the SSH connection broke: %w", err)
}

func (c *client) HostKey() string { return c.hostKey }

func (c *client) Close() error {
	for _, stop := range c.stop {
		stop()
	}
	for i := len(c.chain) - 1; i >= 0; i-- {
		c.chain[i].Close()
	}
	c.alive.Wait()
	return nil
}

// dialNext opens a TCP connection from the last host of the chain, or from this machine if the chain is empty.
func (c *client) dialNext(ctx context.Context, address string) (net.Conn, error) {
	if last := c.last(); last != nil {
		return last.DialContext(ctx, "tcp", address)
	}
	return (&net.Dialer{}).DialContext(ctx, "tcp", address)
}
