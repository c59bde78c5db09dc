package sshexec

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"orch/internal/sizelimit"
)

// system is the Transport of the system's ssh: one master connection, and a
// session of it for each command.
type system struct {
	dir     string // holds the master's socket
	flags   []string
	alias   string
	master  *exec.Cmd     // nil: the master is the user's
	ended   chan struct{} // closed when the master has exited
	stderr  *bytes.Buffer // the master's; to be read once it has exited
	hostKey string        // fingerprint; empty: unknown
}

// control is the name of the master's socket.
const control = "s"

// system connects with the system's ssh.
func (d *Dialer) system(ctx context.Context, h Destination, t *target) (s *system, err error) {
	if sizelimit.IsPipe(d.ConfigFile) {
		return nil, errors.New("the system's ssh can't read its configuration from a pipe: save it to a file for -F")
	}
	if s := d.usersMaster(ctx, h, t); s != nil {
		return s, nil
	}
	acceptNew := d.AcceptNew || t.acceptNew
	var damage error
	if acceptNew && h.HostKey == "" {
		// ssh would skip an entry that is damaged, or whose type of key is newer than itself, and accept any key in its
		// place. It reports unreadable files itself.
		if v, err := d.keys.verifier(t); err == nil {
			damage = v.checkDamage()
			acceptNew = damage == nil && !v.db.hasKey(v.name)
		}
	}
	err = tryKeyTypes(func(algorithms []string) (err error) {
		s, err = d.startMaster(ctx, h, t, acceptNew, algorithms)
		return err
	})
	if err != nil && damage != nil {
		err = fmt.Errorf("%w; %w", err, damage)
	}
	return s, err
}

// usersMaster returns the connection that the user's own ControlMaster has open, or nil. Using it saves another login,
// which may need a second factor. Its host key is unknown, so it isn't used for a host with hostkey=.
func (d *Dialer) usersMaster(ctx context.Context, h Destination, t *target) *system {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	s := &system{alias: t.alias, flags: append(d.flags(h), options("StrictHostKeyChecking=yes")...)}
	if h.HostKey != "" || s.command(ctx, "-O", "check", "--", s.alias).Run() != nil {
		return nil
	}
	return s
}

// startMaster starts a master connection and waits until it is up. Nil algorithms mean ssh's own choice of host key.
func (d *Dialer) startMaster(
	ctx context.Context, h Destination, t *target, acceptNew bool, algorithms []string,
) (*system, error) {
	if !d.hasSSH {
		return nil, errors.New("the system has no ssh")
	}
	dir, err := os.MkdirTemp("", "orch-ssh")
	if err != nil {
		return nil, err
	}
	s := &system{dir: dir, alias: t.alias, ended: make(chan struct{}), stderr: &bytes.Buffer{}, flags: d.flags(h)}
	strict := "StrictHostKeyChecking=yes"
	if acceptNew {
		strict = "StrictHostKeyChecking=accept-new"
	}
	pin := filepath.Join(dir, "pinned")
	if h.HostKey != "" { // ssh writes any key to this file, and it is compared below, before the first command
		strict = "StrictHostKeyChecking=accept-new"
		s.flags = append(s.flags, options(
			"UserKnownHostsFile="+pin, "GlobalKnownHostsFile=none", "HashKnownHosts=no", "CheckHostIP=no")...)
	}
	if algorithms != nil {
		s.flags = append(s.flags, options("HostKeyAlgorithms="+strings.Join(algorithms, ","),
			"LogLevel=INFO")...) // a quieter ssh does not say that the host has no such key
	}
	s.flags = append(s.flags, options(strict, "ControlPath="+filepath.Join(dir, control),
		fmt.Sprintf("ServerAliveInterval=%d", int(t.alive.Seconds())),
		fmt.Sprintf("ConnectTimeout=%d", int(t.timeout.Seconds())))...)
	if d.Ask != nil && d.Pause != nil {
		resume := d.Pause()
		defer resume()
	}
	if err := d.logIn(ctx, s); err != nil {
		if algorithms != nil && strings.Contains(err.Error(), "no matching host key type") {
			return nil, errNoKeyType
		}
		return nil, err
	}
	if h.HostKey != "" {
		if err := s.checkPin(pin, h.HostKey); err != nil {
			s.Close()
			return nil, err
		}
	}
	return s, nil
}

// logIn runs the master process, and waits until it has logged in. After an error, nothing is left of s.
func (d *Dialer) logIn(ctx context.Context, s *system) error {
	batch := "BatchMode=yes"
	if d.Ask != nil {
		batch = "BatchMode=no"
	}
	args := append(s.flags, options(batch, "ControlMaster=yes", "ControlPersist=no")...)
	s.master = exec.Command("ssh", append(args, "-N", "-T", "--", s.alias)...)
	s.master.Stderr, s.master.WaitDelay = s.stderr, time.Second // a ProxyCommand may outlive it
	if err := s.master.Start(); err != nil {
		os.RemoveAll(s.dir)
		return err
	}
	go func() {
		defer close(s.ended)
		s.master.Wait()
	}()
	if err := s.wait(ctx); err != nil {
		s.Close()
		return err
	}
	return nil
}

// options returns settings of ssh_config(5) as arguments.
func options(settings ...string) []string {
	var args []string
	for _, s := range settings {
		args = append(args, "-o", s)
	}
	return args
}

// wait waits for the master's socket.
func (s *system) wait(ctx context.Context) error {
	ctx, cancel := withLoginTimeout(ctx)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		if _, err := os.Stat(filepath.Join(s.dir, control)); err == nil {
			return nil
		}
		select {
		case <-s.ended:
			return fmt.Errorf("ssh ended%s", because(s.stderr.String()))
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
		}
	}
}

// checkPin compares the key that ssh wrote to a file with the one to accept.
func (s *system) checkPin(file, want string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return fmt.Errorf("cannot compare the host key with hostkey=: %w", err)
	}
	mismatch := &pinError{address: s.alias, pinned: want}
	for line := range strings.Lines(string(text)) {
		_, afterHosts, _ := strings.Cut(line, " ")
		key := parseKey(strings.Fields(afterHosts))
		if key == nil {
			break
		}
		s.hostKey = ssh.FingerprintSHA256(key)
		if s.hostKey == want {
			return nil
		}
		mismatch.seen = append(mismatch.seen, key)
	}
	return mismatch
}

// command returns an ssh that uses the master's connection.
func (s *system) command(ctx context.Context, more ...string) *exec.Cmd {
	args := slices.Concat(s.flags, options("BatchMode=yes", "ControlMaster=no"), []string{"-T"}, more)
	return exec.CommandContext(ctx, "ssh", args...)
}

// sshFailureCode is the exit code of ssh itself, when the connection fails.
const sshFailureCode = 255

func (s *system) Run(ctx context.Context, command string, stdin io.Reader, stdout, stderr io.Writer) (int, error) {
	var errs bytes.Buffer
	cmd := s.command(ctx, "--", s.alias, command)
	cmd.Stdout, cmd.Stderr = stdout, io.MultiWriter(stderr, &errs)
	cmd.WaitDelay = time.Second
	in, err := cmd.StdinPipe()
	if err != nil {
		return 0, err
	}
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	go func() {
		if stdin != nil {
			io.Copy(in, stdin)
		}
		in.Close()
	}()
	err = cmd.Wait()
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return 0, ctx.Err()
	case err == nil:
		return 0, nil
	case errors.As(err, &exit) && exit.ExitCode() != sshFailureCode && exit.Exited(): // not by a signal
		return exit.ExitCode(), nil
	}
	return 0, fmt.Errorf("the SSH connection broke%s", because(errs.String()))
}

func (s *system) HostKey() string { return s.hostKey }

func (s *system) Close() error {
	if s.master == nil {
		return nil
	}
	s.master.Process.Signal(os.Interrupt)
	select {
	case <-s.ended:
	case <-time.After(2 * time.Second):
		s.master.Process.Kill()
		<-s.ended
	}
	return os.RemoveAll(s.dir)
}
