package sshexec

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"sync"

	"golang.org/x/crypto/ssh"

	"orch/internal/shellwords"
)

// Dialer connects to hosts by SSH. Its zero value works, and follows the user's
// configuration of ssh.
type Dialer struct {
	ConfigFile string // of ssh; empty: ~/.ssh/config and /etc/ssh/ssh_config
	System     bool   // always use the system's ssh
	AcceptNew  bool   // trust the key of an unknown host, and add it to known_hosts
	// Ask prompts for a passphrase or a password without echoing it; nil:
	// there is no terminal.
	Ask func(prompt string) (string, error)
	// Pause leaves the terminal to the system's ssh, which prompts by itself, until resume is called. It waits for
	// other pauses, and may be nil.
	Pause func() (resume func())

	once   sync.Once
	config *configuration
	err    error
	keys   *hostKeys
	creds  *credentials
	hasSSH bool // the system has an ssh
}

func (d *Dialer) init() error {
	d.once.Do(func() {
		d.config, d.err = readConfiguration(d.ConfigFile)
		d.keys = &hostKeys{acceptNew: d.AcceptNew}
		_, missing := exec.LookPath("ssh")
		d.hasSSH = missing == nil
		// The system's ssh may get in without a password where Go's client can't, so it is the one to ask for it.
		d.creds = &credentials{ask: d.Ask, asksPasswords: d.Ask != nil && !d.hasSSH}
	})
	return d.err
}

// Dial connects to a host and returns the user that it logged in as. It uses
// Go's client, or the system's ssh where the configuration has what that client
// can't do, or where that client fails. The error ends in a command to try.
func (d *Dialer) Dial(ctx context.Context, h Destination) (_ Transport, user string, _ error) {
	if err := d.init(); err != nil {
		return nil, "", err
	}
	t := d.config.resolve(h)
	if d.System || t.unsupported != "" {
		s, err := d.system(ctx, h, t)
		if err != nil {
			if t.unsupported != "" {
				err = fmt.Errorf("%w (through the system's ssh, because %s)", err, t.unsupported)
			}
			return nil, "", d.advise(h, t, err)
		}
		return s, t.user, nil
	}
	c, err := d.dialGo(ctx, t)
	if err == nil {
		c.redial = func(ctx context.Context) (*client, error) { return d.dialGo(ctx, t) }
		return c, t.user, nil
	}
	if d.hasSSH && ctx.Err() == nil && deservesSecondTry(err) {
		s, second := d.system(ctx, h, t)
		if second == nil {
			return s, t.user, nil
		}
		// If the server has refused the login, the two clients may have different reasons, so both are shown.
		if _, isRefused := errors.AsType[*refused](err); isRefused {
			err = fmt.Errorf("%w; the system's %w", err, second)
		}
	}
	return nil, "", d.advise(h, t, err)
}

// deservesSecondTry reports whether the system's ssh should try after an error of Go's client, which may have misread
// the configuration. A host key that contradicts a known one is final, and nobody wants to wait twice for a dead host.
func deservesSecondTry(err error) bool {
	if key, ok := errors.AsType[*keyError](err); ok {
		return key.isUnknown
	}
	_, isPinned := errors.AsType[*pinError](err)
	network, ok := errors.AsType[net.Error](err)
	isTimeout := ok && network.Timeout()
	return !isPinned && !isTimeout
}

// refused is the error of an SSH server that answers and doesn't let us in. It also marks a jump host whose
// configuration Go's client can't follow.
type refused struct{ err error }

func (r *refused) Error() string { return r.err.Error() }
func (r *refused) Unwrap() error { return r.err }

// advise adds the ssh command that shows more.
func (d *Dialer) advise(h Destination, t *target, err error) error {
	try := "ssh -v " + shellwords.Join(append(d.flags(h), t.alias))
	return fmt.Errorf("cannot reach %s over SSH: %w\n  try: %s", h.Address, err, try)
}

// flags returns the options of ssh that correspond to a destination.
func (d *Dialer) flags(h Destination) []string {
	var flags []string
	add := func(flag, value string) {
		if value != "" {
			flags = append(flags, flag, value)
		}
	}
	add("-F", d.ConfigFile)
	add("-l", h.User)
	if h.Port != 0 {
		add("-p", fmt.Sprint(h.Port))
	}
	if h.Key != "" {
		add("-i", expand(h.Key))
		add("-o", "IdentitiesOnly=yes")
	}
	add("-J", h.Jump)
	return flags
}

// dialGo connects to a target through its jump hosts, with Go's client.
func (d *Dialer) dialGo(ctx context.Context, t *target) (*client, error) {
	route, err := d.config.route(t)
	if err != nil {
		return nil, err
	}
	c := &client{}
	for _, text := range route {
		hop, err := d.config.hop(text)
		if err == nil && hop.unsupported != "" {
			err = &refused{errors.New(hop.unsupported)}
		}
		if err == nil {
			err = d.connect(ctx, c, hop, nil)
		}
		if err != nil {
			c.Close()
			return nil, fmt.Errorf("jump host %q: %w", text, err)
		}
	}
	err = tryKeyTypes(func(algorithms []string) error { return d.connect(ctx, c, t, algorithms) })
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// connect adds one hop to the chain. The host key algorithms apply to a pinned key; nil means the defaults.
func (d *Dialer) connect(ctx context.Context, c *client, t *target, algorithms []string) error {
	login, endLogin := withLoginTimeout(ctx)
	defer endLogin()
	ctx, cancel := context.WithTimeout(login, t.timeout)
	defer cancel()
	conn, err := c.dialNext(ctx, t.address())
	if err != nil {
		return err
	}
	v, err := d.keys.verifier(t)
	if err != nil {
		conn.Close()
		return err
	}
	if t.hostKey == "" {
		algorithms = v.algorithms()
	}
	a := d.creds.attempt(login, t)
	stopLoginWatch := context.AfterFunc(login, func() { conn.Close() })
	defer stopLoginWatch()
	// The shorter timeout ends with the server's host key: after it, a human may be typing.
	greeted := make(chan struct{})
	var once sync.Once
	stop := context.AfterFunc(ctx, func() {
		if !isClosed(greeted) {
			conn.Close()
		}
	})
	defer stop()
	sshConn, chans, requests, err := ssh.NewClientConn(conn, t.address(), &ssh.ClientConfig{
		User: t.user, Auth: a.methods, HostKeyAlgorithms: algorithms,
		HostKeyCallback: func(name string, remote net.Addr, key ssh.PublicKey) error {
			once.Do(func() { close(greeted) })
			return v.check(name, remote, key)
		},
	})
	if err != nil {
		conn.Close()
		var key *keyError
		var pin *pinError
		var negotiation *ssh.AlgorithmNegotiationError
		switch {
		case login.Err() != nil:
			return context.Cause(login)
		case errors.As(err, &key):
			return key
		case errors.As(err, &pin):
			return pin
		case t.hostKey != "" && algorithms != nil && errors.As(err, &negotiation): // in a retry of tryKeyTypes
			return errNoKeyType
		case ctx.Err() != nil && !isClosed(greeted):
			return fmt.Errorf("%s accepts a connection and sends nothing for %s (%w): is that an SSH server?",
				t.address(), t.timeout, os.ErrDeadlineExceeded)
		}
		for _, note := range a.notes {
			err = fmt.Errorf("%w; %w", err, note)
		}
		return &refused{err}
	}
	c.add(ssh.NewClient(sshConn, chans, requests), t.alive, ssh.FingerprintSHA256(v.seen))
	return nil
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
