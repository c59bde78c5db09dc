package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/systemd"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/membership/datadir"
)

// Daemon is this host's engine and agent; see package daemon.
type Daemon interface {
	Run(context.Context) error
	Close()
	Folder() *datadir.Folder
	Ready() <-chan struct{}
	Damaged() <-chan error
	HasNoTasks() bool
	CleanUpIfLeft(error) error
}

// NewLogger returns a logger with the level of $ORCH_LOG.
func NewLogger(out io.Writer) *slog.Logger {
	var level slog.Level
	_ = level.UnmarshalText([]byte(os.Getenv("ORCH_LOG"))) // empty or invalid: info
	return slog.New(slog.NewTextHandler(&logQueue{out: out}, &slog.HandlerOptions{Level: level}))
}

// StartDaemon runs this program with args in the background and waits until it runs or is locked.
func StartDaemon(ctx context.Context, dir string, args ...string) (*api.HostStatus, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the data folder: %w", err)
	}
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("cannot start the daemon: %w", err)
	}
	logPath := filepath.Join(dir, "engine.log")
	log, err := os.OpenFile(logPath, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, fmt.Errorf("cannot write the daemon's log: %w", err)
	}
	defer log.Close()
	cmd := exec.Command(self, args...)
	cmd.Env = append(os.Environ(), "ORCH_HOME="+dir)
	cmd.Dir = "/"
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("cannot start the daemon: %w", err)
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }() // ends with the daemon, or with this process
	return awaitStart(ctx, dir, exited, logPath)
}

// awaitStart waits until a new daemon has started. exited is buffered, and receives the result of its process.
func awaitStart(ctx context.Context, dir string, exited <-chan error, logPath string) (*api.HostStatus, error) {
	hasExited := func() bool { return len(exited) > 0 }
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case err := <-exited:
			if s, err := clients.WaitForDaemon(ctx, dir, isStarted); err == nil {
				return s, damageOf(s) // another process has started one
			}
			return nil, fmt.Errorf("the daemon ended at once (%v): %s", err, lastLine(logPath))
		case <-tick.C:
			try, cancel := context.WithTimeout(ctx, clients.StartTimeout)
			s, err := clients.WaitForDaemon(try, dir, func(s *api.HostStatus) bool {
				return isStarted(s) || hasExited()
			})
			cancel()
			if err == nil && isStarted(s) {
				return s, damageOf(s)
			}
			// ErrNoCluster only means that the process hasn't locked the folder yet. If it has exited, the case above
			// reports that with its log.
			if err != nil && !errors.Is(err, clients.ErrNoCluster) && !hasExited() {
				return nil, err
			}
		}
	}
}

func isStarted(s *api.HostStatus) bool {
	return s.State == api.HostRunning || s.State == api.HostLocked || s.State == api.HostDamaged
}

// damageOf returns an error if a daemon runs without its engine, whose log is damaged.
func damageOf(s *api.HostStatus) error {
	if s.GetState() == api.HostDamaged {
		return errors.New(s.Reason)
	}
	return nil
}

// lastLine returns the last line of a log file, and its path.
func lastLine(path string) string {
	b, err := os.ReadFile(path)
	if err != nil || len(b) == 0 {
		return "its log is " + path
	}
	lines := strings.Split(strings.TrimRight(string(b), "\n"), "\n")
	return lines[len(lines)-1] + " (its log is " + path + ")"
}

// StopDaemon stops this machine's daemon and waits until it has exited.
func StopDaemon(ctx context.Context, pid int) error {
	dir, err := clients.DataDir()
	if err != nil {
		return err
	}
	if systemd.Manages(dir) { // it would restart the daemon
		if err := systemd.Stop(ctx); err != nil {
			return err
		}
	}
	if clients.IsDaemonRunning(dir) {
		if err := syscall.Kill(pid, syscall.SIGTERM); err != nil && !errors.Is(err, syscall.ESRCH) {
			return fmt.Errorf("cannot stop orch's process %d: %w", pid, err)
		}
	}
	return WaitDaemonExit(ctx, dir)
}

// WaitDaemonExit waits until the daemon of a data folder has exited.
func WaitDaemonExit(ctx context.Context, dir string) error {
	hasExited := func(context.Context) bool { return !clients.IsDaemonRunning(dir) }
	if wait.For(ctx, stopTimeout, 20*time.Millisecond, hasExited) != nil {
		return cmp.Or(ctx.Err(), fmt.Errorf("the cluster's process has not exited after %s. If it is waiting for "+
			"Docker, it exits once its tasks are removed; its log is %s", stopTimeout, clients.DaemonLog(dir)))
	}
	return nil
}
