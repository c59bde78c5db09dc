package testhosts

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// start runs a daemon on the host until the host ends. Its output is in NAME.log
// in the host's Dir.
func (h *Host) start(name string, args ...string) error {
	log := filepath.Join(h.Dir, filepath.Base(name)+".log")
	return startLogged(h.Command(context.Background(), name, args...), log, os.O_TRUNC)
}

// startLogged starts a command whose output goes to a file, which is opened with a further flag.
func startLogged(cmd *exec.Cmd, file string, flag int) error {
	log, err := os.OpenFile(file, os.O_CREATE|os.O_WRONLY|flag, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() { _ = cmd.Wait() }() // ends with the host
	return nil
}

// answers retries until try succeeds, for at most a minute. An error contains
// the end of the log of the daemon that name is for.
func (h *Host) answers(ctx context.Context, name string, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute) // a dockerd that was killed cleans up first
	defer cancel()
	tick := time.NewTicker(30 * time.Millisecond)
	defer tick.Stop()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			log, _ := os.ReadFile(filepath.Join(h.Dir, name+".log"))
			return fmt.Errorf("%s does not answer: %w: %s", name, err, log[max(0, len(log)-2000):])
		case <-tick.C:
		}
	}
}

// cgroup returns the name of the cgroup of the host's containers. On a busy machine, a cgroup gets as much of the
// processor as one thread outside of it, so the containers of a whole set would starve in a single one.
func (h *Host) cgroup() string { return h.set.name + "-" + h.Name }

// StartDocker starts the host's Docker, as after StopDocker.
func (h *Host) StartDocker(ctx context.Context) error {
	h.Docker = h.Path("/run/docker.sock")
	if err := h.start("dockerd", "--cgroup-parent", "/"+h.cgroup(), "--log-level", "warn"); err != nil {
		return err
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", h.Docker)
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
	return h.answers(ctx, "dockerd", func(ctx context.Context) error {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://docker/_ping", nil)
		if err != nil {
			return err
		}
		answer, err := client.Do(r)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			return errors.New(answer.Status)
		}
		return nil
	})
}

// RestartDocker restarts the host's Docker gracefully, which ends its containers.
func (h *Host) RestartDocker(ctx context.Context) error {
	if err := h.StopDocker(ctx); err != nil {
		return err
	}
	return h.StartDocker(ctx)
}

// StopDocker stops the host's Docker gracefully, which ends its containers.
func (h *Host) StopDocker(ctx context.Context) error {
	if err := h.Signal(syscall.SIGTERM, "dockerd"); err != nil {
		return err
	}
	return h.awaitGone(ctx, "dockerd", "containerd")
}

// awaitGone waits until no Processes(names...) are left.
func (h *Host) awaitGone(ctx context.Context, names ...string) error {
	return h.answers(ctx, names[0], func(context.Context) error {
		left, err := h.Processes(names...)
		if err == nil && len(left) > 0 {
			err = errors.New("it is still running")
		}
		return err
	})
}

// KeyFile returns the file of the private key that may log in as root on each
// host. It has no passphrase.
func (s *Set) KeyFile() string { return filepath.Join(s.Dir, "ssh", "id") }

// KnownHosts returns a known_hosts file with the key of each host's address.
func (s *Set) KnownHosts() string { return filepath.Join(s.Dir, "ssh", "known_hosts") }

// makeKeys creates the client's key and those of n hosts.
func (s *Set) makeKeys(ctx context.Context, n int) error {
	dir := filepath.Join(s.Dir, "ssh")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	var known strings.Builder
	for i := range n + 1 {
		name := "id"
		if i > 0 {
			name = fmt.Sprintf("n%d", i)
		}
		path := filepath.Join(dir, name)
		keygen := exec.CommandContext(ctx, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", name, "-f", path)
		if err := run(keygen); err != nil {
			return err
		}
		if i > 0 {
			public, err := os.ReadFile(path + ".pub")
			if err != nil {
				return err
			}
			fmt.Fprintf(&known, "%s %s", s.fabric.addr(i-1), public)
		}
	}
	return os.WriteFile(s.KnownHosts(), []byte(known.String()), 0o644)
}

func (h *Host) startSSH(ctx context.Context) error {
	keys := filepath.Dir(h.set.KeyFile())
	if err := run(h.Command(ctx, "sh", "-ec", sshdScript, "sh", keys, h.Name, h.set.User())); err != nil {
		return err
	}
	if err := h.start("/usr/sbin/sshd", "-D", "-e"); err != nil {
		return err
	}
	return h.answers(ctx, "sshd", func(ctx context.Context) error {
		address := h.Addr
		if h.set.options.Rented {
			address = h.Outside
		}
		c, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(address, "22"))
		if err != nil {
			return err
		}
		return c.Close()
	})
}
