package sshexec

import (
	"context"
	"fmt"
	"time"
)

const (
	defaultTimeout = 15 * time.Second // until the server's host key, unless ConnectTimeout is set
	defaultAlive   = 30 * time.Second // between keepalives, unless ServerAliveInterval is set
	// loginTimeout leaves time for prompts, also from an ssh-agent. By default, sshd allows only 2 minutes.
	loginTimeout = 10 * time.Minute
	// scriptTimeout is how long a script may neither read nor print. Installing packages is the longest silence.
	scriptTimeout = 30 * time.Minute
)

func withLoginTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, loginTimeout,
		fmt.Errorf("the login did not finish within %s: check the server and your ssh-agent", loginTimeout))
}

var errSilent = fmt.Errorf("a command on the host was silent for %s, and may still be running: "+
	"log in to see what it waits for", scriptTimeout)

// notifier is a writer that only reports each write.
type notifier func()

func (n notifier) Write(p []byte) (int, error) {
	n()
	return len(p), nil
}
